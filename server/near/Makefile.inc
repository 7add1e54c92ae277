noinst_LIBRARIES += server/near/libnear.a
server_near_libnear_a_SOURCES = \
	server/near/admit.c \
	server/near/impl.h \
	server/near/near.c server/near/near.h \
	server/near/read.c \
	server/near/receive.c \
	server/near/report.c \
	server/near/segment.c \
	server/near/session.c \
	server/near/stats.c \
	server/near/table.c
EXTRA_DIST += server/near/README.md
