# Checks of the source tree.

SCRIPT_TESTS += \
	t/house/asserts.py \
	t/house/banned.py \
	t/house/calls.py \
	t/house/clusters.py \
	t/house/copies.py \
	t/house/durable.py \
	t/house/format.py \
	t/house/headers.py \
	t/house/layers.py \
	t/house/links.py \
	t/house/lint.py \
	t/house/rows.py \
	t/house/rules.py \
	t/house/shortcuts.py \
	t/house/sizes.py \
	t/house/test_linters.py \
	t/house/test_rules.py \
	t/house/words.py \
	t/house/wrappers.py

EXTRA_DIST += \
	t/house/house.py \
	t/house/linters.py \
	t/house/older_scripts.txt \
	t/house/older_tests.txt
