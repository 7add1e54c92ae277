# The code blocks of the user pages, run as they are printed.

SCRIPT_TESTS += \
	t/manual/backup.py \
	t/manual/cluster.py \
	t/manual/configuration.py \
	t/manual/durable.py \
	t/manual/guarantees.py \
	t/manual/hot_keys.py \
	t/manual/install.py \
	t/manual/kubernetes.py \
	t/manual/memcached.py \
	t/manual/membership.py \
	t/manual/migration.py \
	t/manual/monitoring.py \
	t/manual/moving_redis.py \
	t/manual/pages.py \
	t/manual/persistence.py \
	t/manual/plain_cluster.py \
	t/manual/pools.py \
	t/manual/production.py \
	t/manual/proxies.py \
	t/manual/readme.py \
	t/manual/redis_cluster.py \
	t/manual/redis_page.py \
	t/manual/redis_profile.py \
	t/manual/redis_sentinel.py \
	t/manual/regions.py \
	t/manual/sasl.py \
	t/manual/security.py \
	t/manual/start_cache.py \
	t/manual/start_queue.py \
	t/manual/start_redis.py

EXTRA_DIST += \
	t/manual/README.md \
	t/manual/machines.py \
	t/manual/quick_start.py \
	t/manual/runner.py
