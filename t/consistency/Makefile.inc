SCRIPT_TESTS += \
	t/consistency/single_key.py \
	t/consistency/stampede.py
