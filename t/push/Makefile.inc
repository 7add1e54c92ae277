t/push/%: LDADD = $(LIBS_MEMBERSHIP) $(TEST_LIBS)

# Criterion does not run under ThreadSanitizer.
if HAVE_CMOCKA
UNIT += t/push/test_workers
THREAD_TESTS += t/push/test_workers
endif
