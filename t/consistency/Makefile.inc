SCRIPT_TESTS += \
	t/consistency/cached_copies.py \
	t/consistency/single_key.py \
	t/consistency/stampede.py \
	t/consistency/test_freshness.py

EXTRA_DIST += \
	t/consistency/freshness.py \
	t/consistency/near_cluster.py \
	t/consistency/near_faults.py \
	t/consistency/near_load.py \
	t/consistency/near_requests.py
