t/items/%: LDADD = $(LIBS_ITEMS) $(TEST_LIBS)

CRITERION_UNIT += t/items/test_scan
t_items_test_scan_LDFLAGS = $(WRAP_ALLOCATORS)

# Sample items on every path between processes.
SCRIPT_TESTS += t/items/other_ring.py t/items/samples.py

EXTRA_DIST += \
	t/items/paths.py \
	t/items/table.py
