t/grant/%: LDADD = $(LIBS_MEMBERSHIP) $(TEST_LIBS)

CRITERION_UNIT += t/grant/test_grant
t_grant_test_grant_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=clock_gettime
EXTRA_DIST += t/grant/leased.h
