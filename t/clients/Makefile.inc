SCRIPT_TESTS += \
	t/clients/elasticache.py \
	t/clients/full_server.py \
	t/clients/memcache_client.py \
	t/clients/growing_queues.py \
	t/clients/moving_queues.py \
	t/clients/nutcracker.py \
	t/clients/perl_client.py \
	t/clients/php_client.py \
	t/clients/php_session.py \
	t/clients/pool_settings.py \
	t/clients/pylibmc_client.py \
	t/clients/pymemcache_client.py \
	t/clients/redis_apps.py \
	t/clients/redis_clients.py \
	t/clients/ring_clients.py \
	t/clients/ruby_client.py \
	t/clients/smart_clients.py \
	t/clients/smart_faults.py

EXTRA_DIST += \
	t/clients/bullmq_drain.js \
	t/clients/bullmq_jobs.js \
	t/clients/client.py \
	t/clients/laravel_cache.php \
	t/clients/node_redis_cache.js \
	t/clients/redis_py_cache.py \
	t/clients/perl_client.pl \
	t/clients/php_client.php \
	t/clients/php_session.php \
	t/clients/phpredis_client.php \
	t/clients/pool_settings.php \
	t/clients/rails_cache.rb \
	t/clients/redis_check.php \
	t/clients/redis_setup.py \
	t/clients/ruby_client.rb \
	t/clients/session_locking.php \
	t/clients/sidekiq_jobs.rb \
	t/clients/failover_bullmq.js t/clients/failover_celery.py t/clients/failover_sidekiq.rb \
	t/clients/smart_go_redis.go \
	t/clients/smart_node.js \
	t/clients/smart_phpredis.php \
	t/clients/smart_redis_py.py \
	t/clients/smart_redis_rb.rb \
	t/clients/smart_scenario.py \
	t/clients/steady.php \
	t/clients/steady.py \
	t/clients/symfony_cache.php \
	t/clients/symfony_lock.php
