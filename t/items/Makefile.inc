# Sample items on every path between processes.

SCRIPT_TESTS += \
	t/items/cached_base64.py \
	t/items/samples.py

EXTRA_DIST += \
	t/items/paths.py \
	t/items/table.py
