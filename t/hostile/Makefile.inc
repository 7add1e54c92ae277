SCRIPT_TESTS += \
	t/hostile/clients.py \
	t/hostile/cve.py \
	t/hostile/memory_out.py

EXTRA_DIST += t/hostile/hostile.py
