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
	t/bench/ringbench.py \
	t/bench/slot_availability.py \
	t/bench/slot_cost.py

# The budgets apply to the default configuration alone, so make check leaves them out.
EXTRA_PROGRAMS += t/bench/counted
CLEANFILES += t/bench/counted
t_bench_counted_LDADD = $(LIBS_MEMBERSHIP)
EXTRA_DIST += t/bench/budgets.py t/bench/budgets.txt
check-budgets:
	$(MAKE) $(AM_MAKEFLAGS) $(CHECK) TESTS=t/bench/budgets.py check_PROGRAMS=t/bench/counted
.PHONY: check-budgets
