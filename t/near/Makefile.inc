t/near/%: LDADD = $(LIBS_MEMBERSHIP) $(TEST_LIBS)

CRITERION_UNIT += t/near/test_near
t_near_test_near_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=clock_gettime

SCRIPT_TESTS += t/near/replies.py
THREAD_TESTS += t/near/replies.py
