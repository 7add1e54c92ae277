include t/long/tests.inc

EXTRA_DIST += \
	t/long/arm64_guest.py \
	t/long/fault_job_kinds.py \
	t/long/fault_jobs.py \
	t/long/fault_kinds.py \
	t/long/fault_list.py \
	t/long/fault_messages.py \
	t/long/fault_queues.py \
	t/long/fault_trial.py \
	t/long/hung_disk.c \
	t/long/larger_runs.txt \
	t/long/region_faults.py \
	t/long/simulations.py \
	t/long/last_runs.txt

t_long_test_rules_SOURCES = t/long/test_rules.c $(SEARCH_SOURCES)
t_long_test_rules_CPPFLAGS = $(SEARCH_CPPFLAGS)
t_long_test_rules_LDADD = $(LIBS_AGREEMENT)
t_long_stops_LDADD = $(LIBS_SLAB)
