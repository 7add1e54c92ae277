SCRIPT_TESTS += t/paths/agree.py

EXTRA_DIST += \
	t/paths/README.md \
	t/paths/conditions.py \
	t/paths/differences.py \
	t/paths/places.py \
	t/paths/samples.py \
	t/paths/samples.txt \
	t/paths/senders.py
