noinst_LIBRARIES += server/grant/libgrant.a
server_grant_libgrant_a_SOURCES = \
	server/grant/barrier.c \
	server/grant/copies.c \
	server/grant/grant.h \
	server/grant/impl.h \
	server/grant/meter.c \
	server/grant/requests.c \
	server/grant/session.c \
	server/grant/stats.c \
	server/grant/worker.c
EXTRA_DIST += server/grant/README.md
