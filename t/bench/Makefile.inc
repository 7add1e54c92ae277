t/bench/%: LDADD = $(LIBS_BENCH) $(TEST_LIBS)

if HAVE_CMOCKA
UNIT += \
	t/bench/test_content \
	t/bench/test_dist \
	t/bench/test_histogram \
	t/bench/test_scan
endif

SCRIPT_TESTS += \
	t/bench/commands.py \
	t/bench/large.py \
	t/bench/logins.py \
	t/bench/real_cores.py \
	t/bench/ringbench.py \
	t/bench/slot_availability.py \
	t/bench/slot_cost.py

THREAD_TESTS += t/bench/sharing.py

# The budgets apply to the default configuration alone, so make check leaves them out.
EXTRA_PROGRAMS += bench/cores/simulated t/bench/counted t/bench/recovery t/bench/scaled
CLEANFILES += bench/cores/simulated t/bench/counted t/bench/recovery t/bench/scaled
t_bench_scaled_SOURCES = t/bench/scaled.c t/bench/timed_cluster.h
t_bench_scaled_LDADD = $(LIBS_MEMBERSHIP)
t_bench_scaled_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=worker_wake,--wrap=lock_take
t_bench_recovery_SOURCES = t/bench/recovery.c t/bench/timed_cluster.h
t_bench_recovery_LDADD = $(LIBS_MEMBERSHIP)
t_bench_recovery_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=worker_wake,--wrap=store_scan,--wrap=release_keys
t_bench_counted_LDADD = $(LIBS_MEMBERSHIP)
EXTRA_DIST += t/bench/budgets.py t/bench/budgets.txt t/bench/growth.py t/bench/recovery.py t/bench/sharing.py
check-budgets:
	$(MAKE) $(AM_MAKEFLAGS) $(CHECK) TESTS='t/bench/budgets.py t/bench/growth.py t/bench/recovery.py' check_PROGRAMS='t/bench/counted t/bench/recovery t/bench/scaled'
.PHONY: check-budgets
