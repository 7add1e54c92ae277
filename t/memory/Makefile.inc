SCRIPT_TESTS += \
	t/memory/counters.py \
	t/memory/idle.py \
	t/memory/limit.py \
	t/memory/uploads.py

EXTRA_DIST += t/memory/fill.py
