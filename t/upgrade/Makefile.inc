# Earlier releases next to this build.

SCRIPT_TESTS += \
	t/upgrade/command_lines.py \
	t/upgrade/files.py \
	t/upgrade/full_restart.py \
	t/upgrade/journal.py \
	t/upgrade/memory_file.py \
	t/upgrade/pools.py \
	t/upgrade/redis_data.py \
	t/upgrade/rest.py \
	t/upgrade/rolling.py \
	t/upgrade/rolling_failover.py \
	t/upgrade/settings.py \
	t/upgrade/sidecar.py \
	t/upgrade/zones.py

EXTRA_DIST += \
	t/upgrade/memory_file_4.xz \
	t/upgrade/release.py
