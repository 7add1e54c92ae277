server_membership_libmembership_a_SOURCES += \
	server/membership/sidecar/attached.c server/membership/sidecar/attached.h \
	server/membership/sidecar/follow.c server/membership/sidecar/follow.h \
	server/membership/sidecar/inspect.c \
	server/membership/sidecar/screen.c \
	server/membership/sidecar/uplinks.c

EXTRA_DIST += server/membership/sidecar/README.md
