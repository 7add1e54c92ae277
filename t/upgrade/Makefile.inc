# Earlier releases next to this build.

SCRIPT_TESTS += \
	t/upgrade/absent_rules.py \
	t/upgrade/acl_rules.py \
	t/upgrade/admin.py \
	t/upgrade/clients.py \
	t/upgrade/cluster.py \
	t/upgrade/cluster_port.py \
	t/upgrade/cluster_settings.py \
	t/upgrade/cluster_users.py \
	t/upgrade/command_lines.py \
	t/upgrade/databases.py \
	t/upgrade/drain.py \
	t/upgrade/field_expiry.py \
	t/upgrade/identity.py \
	t/upgrade/files.py \
	t/upgrade/full_restart.py \
	t/upgrade/functions.py \
	t/upgrade/journal.py \
	t/upgrade/memory_file.py \
	t/upgrade/memory_report.py \
	t/upgrade/pauses.py \
	t/upgrade/placement.py \
	t/upgrade/pools.py \
	t/upgrade/receipts.py \
	t/upgrade/redis_data.py \
	t/upgrade/rest.py \
	t/upgrade/rolling.py \
	t/upgrade/rolling_failover.py \
	t/upgrade/rolling_init.py \
	t/upgrade/rolling_queue.py \
	t/upgrade/rolling_redis.py \
	t/upgrade/samples.py \
	t/upgrade/settings.py \
	t/upgrade/sidecar.py \
	t/upgrade/slots.py \
	t/upgrade/split_classes.py \
	t/upgrade/stored_cluster.py \
	t/upgrade/stored_flash.py \
	t/upgrade/stored_init.py \
	t/upgrade/stored_samples.py \
	t/upgrade/dense.py \
	t/upgrade/renames.py t/upgrade/cursors_and_sizes.py t/upgrade/redis_load.py \
	t/upgrade/string_edits.py \
	t/upgrade/trees.py \
	t/upgrade/zones.py

# These require release 0.1.0.
FULL_ONLY_TESTS += \
	t/upgrade/clients.py \
	t/upgrade/cluster.py \
	t/upgrade/rolling.py \
	t/upgrade/zones.py

# These require release 0.2.0, 0.3.0 or 0.4.0. script/test builds only the latest release.
FULL_ONLY_TESTS += \
	t/upgrade/acl_rules.py \
	t/upgrade/admin.py \
	t/upgrade/cluster_port.py \
	t/upgrade/cluster_settings.py \
	t/upgrade/cluster_users.py \
	t/upgrade/cursors_and_sizes.py \
	t/upgrade/databases.py \
	t/upgrade/dense.py \
	t/upgrade/field_expiry.py \
	t/upgrade/functions.py \
	t/upgrade/identity.py \
	t/upgrade/journal.py \
	t/upgrade/memory_report.py \
	t/upgrade/pools.py \
	t/upgrade/redis_data.py \
	t/upgrade/redis_load.py \
	t/upgrade/renames.py \
	t/upgrade/rest.py \
	t/upgrade/rolling_failover.py \
	t/upgrade/settings.py \
	t/upgrade/slots.py \
	t/upgrade/string_edits.py \
	t/upgrade/trees.py

# t/replicate/test_partial has the short form of this one.
FULL_ONLY_TESTS += t/upgrade/pauses.py

EXTRA_DIST += \
	t/upgrade/cluster-0.4.0.tar.xz \
	t/upgrade/cluster-0.5.0.tar.xz \
	t/upgrade/flash-0.5.0.tar.xz \
	t/upgrade/init-0.5.0.tar.xz \
	t/upgrade/memory_file_4.xz \
	t/upgrade/redis_items.py \
	t/upgrade/release.py \
	t/upgrade/samples-0.3.0.tar.xz \
	t/upgrade/samples-0.4.0.tar.xz \
	t/upgrade/samples-0.5.0.tar.xz
