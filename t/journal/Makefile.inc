t/journal/%: LDADD = $(LIBS_JOURNAL) $(TEST_LIBS)

CRITERION_UNIT += \
	t/journal/test_aside \
	t/journal/test_crashes \
	t/journal/test_durable \
	t/journal/test_failures \
	t/journal/test_faults \
	t/journal/test_full \
	t/journal/test_groups \
	t/journal/test_journal \
	t/journal/test_large \
	t/journal/test_load \
	t/journal/test_mixture \
	t/journal/test_retain
UNIT += t/journal/test_buffer t/journal/test_parallel t/journal/test_threads
THREAD_TESTS += t/journal/test_buffer t/journal/test_parallel t/journal/test_threads

JOURNAL_RIG = t/journal/rig.c t/journal/rig.h t/journal/sim_disk.c t/journal/sim_disk.h
t_journal_test_aside_LDFLAGS = $(WRAP_ALLOCATORS) -Wl,--wrap=fstatvfs,--wrap=linkat
t_journal_test_buffer_LDADD = $(LIBS_JOURNAL)
t_journal_test_crashes_SOURCES = t/journal/test_crashes.c $(JOURNAL_RIG)
t_journal_test_durable_SOURCES = t/journal/test_durable.c $(JOURNAL_RIG)
t_journal_test_failures_SOURCES = t/journal/test_failures.c $(JOURNAL_RIG)
t_journal_test_failures_LDFLAGS = $(WRAP_ALLOCATORS) \
	-Wl,--wrap=replay_block,--wrap=reallocarray,--wrap=aligned_alloc,--wrap=buffer_peek
t_journal_test_faults_SOURCES = t/journal/test_faults.c t/journal/cases.h $(JOURNAL_RIG)
t_journal_test_full_SOURCES = t/journal/test_full.c $(JOURNAL_RIG)
t_journal_test_groups_SOURCES = t/journal/test_groups.c $(JOURNAL_RIG)
t_journal_test_groups_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=journal_append
t_journal_test_parallel_SOURCES = t/journal/test_parallel.c $(JOURNAL_RIG)
t_journal_test_parallel_LDADD = $(LIBS_JOURNAL)
t_journal_test_parallel_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=lanes_defer,--wrap=crew_exclude,--wrap=crew_run
t_journal_test_large_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=journal_position
t_journal_test_journal_SOURCES = t/journal/test_journal.c t/journal/cases.h $(JOURNAL_RIG)
t_journal_test_large_SOURCES = t/journal/test_large.c $(JOURNAL_RIG)
t_journal_test_load_SOURCES = t/journal/test_load.c $(JOURNAL_RIG)
t_journal_test_mixture_SOURCES = t/journal/test_mixture.c t/journal/file_copies.h
t_journal_test_mixture_LDFLAGS = $(AM_LDFLAGS) \
	-Wl,--wrap=fsync,--wrap=fdatasync,--wrap=renameat,--wrap=unlinkat,--wrap=mixture_separate \
	-Wl,--wrap=manifest_resume,--wrap=manifest_cover,--wrap=manifest_stop
t_journal_test_retain_SOURCES = t/journal/test_retain.c $(JOURNAL_RIG)
t_journal_test_threads_SOURCES = t/journal/test_threads.c $(JOURNAL_RIG)
t_journal_test_threads_LDADD = $(LIBS_JOURNAL)
t_fuzz_fuzz_journal_SOURCES = t/fuzz/fuzz_journal.c $(JOURNAL_RIG)

SCRIPT_TESTS += t/journal/busy_saver.py t/journal/restart.py t/journal/structures.py
SCRIPT_TESTS += t/journal/durable.py t/journal/losses.py t/journal/retain.py t/journal/unpacked.py
EXTRA_DIST += t/journal/format1 t/journal/format2 t/journal/slow_read.c
