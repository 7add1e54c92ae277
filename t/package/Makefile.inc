# The Debian package under systemd, and the steps of the Containerfile.

EXTRA_DIST += \
	t/package/README.md \
	t/package/fresh_debian.py \
	t/package/debian.py
