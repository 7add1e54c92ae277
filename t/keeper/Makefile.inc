t/keeper/%: LDADD = $(LIBS_KEEPER) $(TEST_LIBS)

CRITERION_UNIT += \
	t/keeper/test_etcd_json \
	t/keeper/test_etcd_url \
	t/keeper/test_seal

check_PROGRAMS += t/keeper/ask_etcd
t_keeper_ask_etcd_LDADD = $(LIBS_KEEPER)

# These scripts run real clusters.
SCRIPT_TESTS += \
	t/keeper/etcd_client.py \
	t/keeper/etcd_guarded.py \
	t/keeper/etcd_mocks.py \
	t/keeper/etcd_recovery.py \
	t/keeper/keeper_faults.py \
	t/keeper/orderly_stop.py \
	t/keeper/partial_partition.py \
	t/keeper/state_dir.py \
	t/keeper/two_failures.py \
	t/keeper/voters.py \
	t/keeper/witness.py
