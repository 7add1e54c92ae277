LONG_SCRIPT_TESTS += \
	t/long/absences.py \
	t/long/acknowledged.py \
	t/long/converge.py \
	t/long/deaths.py \
	t/long/etcd.py \
	t/long/failover_heat.py \
	t/long/faults.py \
	t/long/growing.py \
	t/long/journals.py \
	t/long/random_faults.py \
	t/long/large_cluster.py \
	t/long/replication.py \
	t/long/restarts.py \
	t/long/simulations.py \
	t/long/steady.py \
	t/long/threads.py \
	t/long/upgrades.py \
	t/long/advice.py \
	t/long/differences.py \
	t/long/everything.py \
	t/long/forwarding.py \
	t/long/memory_mixes.py \
	t/long/libevent.py \
	t/long/tls.py

EXTRA_DIST += \
	t/long/fault_kinds.py \
	t/long/fault_trial.py \
	t/long/run

LONG_UNIT += t/long/test_rules t/long/stops
t_long_test_rules_SOURCES = t/long/test_rules.c $(SEARCH_SOURCES)
t_long_test_rules_CPPFLAGS = $(SEARCH_CPPFLAGS)
t_long_test_rules_LDADD = $(LIBS_AGREEMENT)
t_long_stops_LDADD = $(LIBS_SLAB)
