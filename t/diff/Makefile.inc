SCRIPT_TESTS += \
	t/diff/binary.py \
	t/diff/classic.py \
	t/diff/meta.py

EXTRA_DIST += t/diff/differ.py
