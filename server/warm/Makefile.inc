noinst_LIBRARIES += server/warm/libwarm.a
server_warm_libwarm_a_SOURCES = \
	server/warm/impl.h \
	server/warm/peers.c \
	server/warm/reply.c server/warm/reply.h \
	server/warm/source.c \
	server/warm/stats.c \
	server/warm/thread.c \
	server/warm/ticket.c \
	server/warm/trust.c server/warm/trust.h \
	server/warm/warm.c server/warm/warm.h
EXTRA_DIST += server/warm/README.md
