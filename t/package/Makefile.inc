# What users install: script/release runs these tests, except for fresh_debian.py.

EXTRA_DIST += \
	t/package/README.md \
	t/package/compose.py \
	t/package/container.py \
	t/package/debian.py \
	t/package/debian_package.py \
	t/package/fresh_debian.py \
	t/package/installed.py \
	t/package/podman.py \
	t/package/real_clients.py
