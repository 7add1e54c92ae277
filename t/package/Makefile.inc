# The Debian package under systemd, and the steps of the Containerfile.

LONG_SCRIPT_TESTS += \
	t/package/container.py \
	t/package/debian_package.py

EXTRA_DIST += \
	t/package/README.md \
	t/package/debian.py
