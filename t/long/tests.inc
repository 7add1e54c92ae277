# The tests of make check-long, one per line. script/test reads this file: each test is a part of
# script/test long, named after its file.

LONG_UNIT = \
	t/long/test_rules \
	t/long/stops

LONG_SCRIPT_TESTS = \
	t/long/arm64.py \
	t/long/busy_worker.py \
	t/long/containers.py \
	t/long/database_groups.py \
	t/long/durable_rules.py \
	t/long/growing_values.py \
	t/long/hot_keys.py \
	t/long/hung_disk.py \
	t/long/large_pops.py \
	t/long/long_backlog.py \
	t/long/random_faults.py \
	t/long/large_cluster.py \
	t/long/regions.py \
	t/long/restarts.py \
	t/long/steady.py \
	t/long/advice.py \
	t/long/everything.py \
	t/long/memory_mixes.py \
	t/clients/client_caches.py \
	t/clients/exact_count.py \
	t/clients/follow_bullmq.py \
	t/clients/job_queues.py \
	t/clients/queue_failover.py \
	t/clients/smart_libraries.py \
	t/kubernetes/kubernetes.py
