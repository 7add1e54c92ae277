t/agreement/%: LDADD = $(LIBS_AGREEMENT) $(TEST_LIBS)

UNIT += \
	t/agreement/test_agreement \
	t/agreement/test_authority \
	t/agreement/test_grace \
	t/agreement/test_logs
if HAVE_CMOCKA
UNIT += t/agreement/test_stale
endif
CRITERION_UNIT += \
	t/agreement/test_best_copy \
	t/agreement/test_forced_map \
	t/agreement/test_job \
	t/agreement/test_map \
	t/agreement/test_positions \
	t/agreement/test_serve \
	t/agreement/test_vote \
	t/agreement/test_voter

EXTRA_DIST += t/agreement/maps.h

ASSEMBLY = t/agreement/assembly.c t/agreement/assembly.h t/agreement/shelf.c t/agreement/shelf.h
t_agreement_test_agreement_SOURCES = t/agreement/test_agreement.c $(ASSEMBLY)
t_agreement_test_grace_SOURCES = t/agreement/test_grace.c $(ASSEMBLY)
t_agreement_test_logs_SOURCES = t/agreement/test_logs.c $(ASSEMBLY)
t_agreement_test_authority_SOURCES = t/agreement/test_authority.c $(ASSEMBLY)

# The search compiles the rules of agreement itself, so that it can leave one out (cluster/agreement/rules.h).
check_PROGRAMS += t/agreement/test_rules
SEARCH_SOURCES = \
	cluster/agreement/complete.c \
	cluster/agreement/founding.c \
	cluster/agreement/lease.c \
	cluster/agreement/map.c \
	cluster/agreement/proposer.c \
	cluster/agreement/read_lease.c \
	cluster/agreement/serve.c \
	cluster/agreement/source.c \
	cluster/agreement/voter.c \
	t/agreement/search.c t/agreement/search.h \
	t/agreement/search_agreement.c \
	t/agreement/search_calm.c \
	t/agreement/search_complete.c \
	t/agreement/search_copies.c \
	t/agreement/search_data.c \
	t/agreement/search_durable.c \
	t/agreement/search_item.c t/agreement/search_item.h \
	t/agreement/search_leases.c \
	t/agreement/search_source.c \
	t/agreement/search_votes.c \
	t/agreement/search_world.c t/agreement/search_world.h
SEARCH_CPPFLAGS = $(AM_CPPFLAGS) -DRULES_CAN_BE_LEFT_OUT
t_agreement_test_rules_SOURCES = t/agreement/test_rules.c $(SEARCH_SOURCES)
t_agreement_test_rules_CPPFLAGS = $(SEARCH_CPPFLAGS)
t_agreement_test_rules_LDADD = $(LIBS_AGREEMENT)
