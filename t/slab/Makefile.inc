t/slab/%: LDADD = $(LIBS_SLAB) $(TEST_LIBS)

SCRIPT_TESTS += t/slab/compressed_items.py t/slab/compressed_journal.py t/slab/policies.py t/slab/sessions.py

if HAVE_CMOCKA
UNIT += \
	t/slab/test_expire \
	t/slab/test_expire_by_page \
	t/slab/test_flush_races \
	t/slab/test_index \
	t/slab/test_joins \
	t/slab/test_limits \
	t/slab/test_long \
	t/slab/test_long_by_page \
	t/slab/test_move \
	t/slab/test_move_by_page \
	t/slab/test_restart \
	t/slab/test_restart_by_page \
	t/slab/test_seqno \
	t/slab/test_shared \
	t/slab/test_shift \
	t/slab/test_stops \
	t/slab/test_store \
	t/slab/test_store_by_page \
	t/slab/test_storm \
	t/slab/test_storm_by_page \
	t/slab/test_strides \
	t/slab/test_threads \
	t/slab/test_tree_pressure \
	t/slab/test_verbs \
	t/slab/test_versions \
	t/slab/test_versions_by_page
THREAD_TESTS += \
	t/slab/test_flush_races \
	t/slab/test_joins \
	t/slab/test_storm \
	t/slab/test_storm_by_page \
	t/slab/test_strides \
	t/slab/test_threads \
	t/slab/test_tree_pressure \
	t/slab/test_verbs \
	t/slab/test_versions \
	t/slab/test_versions_by_page
endif
CRITERION_UNIT += t/slab/test_ceiling t/slab/test_census t/slab/test_observe t/slab/test_sampled t/slab/test_scan
if HAVE_CMOCKA
UNIT += t/slab/test_compressor t/slab/test_quota t/slab/test_quota_hits
UNIT += t/slab/test_codec t/slab/test_codec_races t/slab/test_holds
THREAD_TESTS += t/slab/test_codec_races t/slab/test_holds t/slab/test_quota
endif

CRITERION_UNIT += t/slab/test_keylock t/slab/test_split t/slab/test_timed

CRITERION_UNIT += t/slab/test_stash t/slab/test_subclass
t_slab_test_stash_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=lock_take

CRITERION_UNIT += t/slab/test_flush_marks t/slab/test_structure
CRITERION_UNIT += t/slab/test_tree_memory t/slab/test_growth
CRITERION_UNIT += t/slab/test_dense t/slab/test_compact t/slab/test_rename

CRITERION_UNIT += t/slab/test_in_place t/slab/test_moment t/slab/test_presence
SCRIPT_TESTS += t/slab/lower_limit.py t/slab/edited_restart.py t/slab/many_workers.py
THREAD_TESTS += t/slab/many_workers.py

EXTRA_DIST += t/slab/compressed.h t/slab/model.h t/slab/pools.h t/slab/structures.h

BY_PAGE_CPPFLAGS = $(AM_CPPFLAGS) -DMODEL_BY_PAGE=true
t_slab_test_expire_by_page_SOURCES = t/slab/test_expire.c
t_slab_test_expire_by_page_CPPFLAGS = $(BY_PAGE_CPPFLAGS)
t_slab_test_long_by_page_SOURCES = t/slab/test_long.c
t_slab_test_long_by_page_CPPFLAGS = $(BY_PAGE_CPPFLAGS)
t_slab_test_move_by_page_SOURCES = t/slab/test_move.c
t_slab_test_move_by_page_CPPFLAGS = $(BY_PAGE_CPPFLAGS)
t_slab_test_restart_by_page_SOURCES = t/slab/test_restart.c
t_slab_test_restart_by_page_CPPFLAGS = $(BY_PAGE_CPPFLAGS)
t_slab_test_store_by_page_SOURCES = t/slab/test_store.c
t_slab_test_store_by_page_CPPFLAGS = $(BY_PAGE_CPPFLAGS)
t_slab_test_storm_by_page_SOURCES = t/slab/test_storm.c
t_slab_test_storm_by_page_CPPFLAGS = $(BY_PAGE_CPPFLAGS)
t_slab_test_versions_by_page_SOURCES = t/slab/test_versions.c
t_slab_test_versions_by_page_CPPFLAGS = $(BY_PAGE_CPPFLAGS)
