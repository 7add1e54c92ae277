t/bench/%: LDADD = $(LIBS_BENCH) $(TEST_LIBS)

if HAVE_CMOCKA
UNIT += \
	t/bench/test_content \
	t/bench/test_dist \
	t/bench/test_histogram \
	t/bench/test_scan
endif

SCRIPT_TESTS += \
	t/bench/logins.py \
	t/bench/readers.py \
	t/bench/ringbench.py
