# Tests of --flash.

SCRIPT_TESTS += t/flash/backups.py
SCRIPT_TESTS += t/flash/options.py t/flash/strings.py t/flash/faults.py t/flash/restarts.py t/flash/cluster.py
EXTRA_DIST += t/lib/failing_flash.c t/lib/flash_checks.py t/lib/flash_disks.py

SCRIPT_TESTS += t/flash/every_command.py t/flash/memory.py t/flash/operations.py t/flash/pools.py
SCRIPT_TESTS += t/flash/files.py t/flash/sizes.py t/flash/slow_disk.py
