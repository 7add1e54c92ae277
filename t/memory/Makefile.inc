SCRIPT_TESTS += \
	t/memory/ceiling.py \
	t/memory/ceiling_cluster.py \
	t/memory/container.py \
	t/memory/counters.py \
	t/memory/growth.py \
	t/memory/idle.py \
	t/memory/limit.py \
	t/memory/overhead.py \
	t/memory/reuse.py \
	t/memory/uploads.py

EXTRA_DIST += t/memory/backlog.py t/memory/fill.py
