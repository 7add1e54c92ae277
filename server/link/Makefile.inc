noinst_LIBRARIES += server/link/liblink.a
server_link_liblink_a_SOURCES = \
	server/link/calls.c \
	server/link/cluster.h \
	server/link/consult.c server/link/consult.h \
	server/link/impl.h \
	server/link/input.c \
	server/link/link.c server/link/link.h \
	server/link/links.c \
	server/link/output.c \
	server/link/port.c server/link/port.h \
	server/link/read_limit.c server/link/read_limit.h \
	server/link/sidecar.c server/link/sidecar.h \
	server/link/write_tracking.c server/link/write_tracking.h
EXTRA_DIST += server/link/README.md
