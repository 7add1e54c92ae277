# Tests of --flash.

EXTRA_DIST += t/lib/failing_flash.c t/lib/flash_disks.py
