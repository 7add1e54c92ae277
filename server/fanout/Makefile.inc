noinst_LIBRARIES += server/fanout/libfanout.a
server_fanout_libfanout_a_SOURCES = \
	server/fanout/announce.c \
	server/fanout/fanout.h \
	server/fanout/impl.h \
	server/fanout/peer.c \
	server/fanout/publish.c \
	server/fanout/receive.c \
	server/fanout/request.c \
	server/fanout/wire.c server/fanout/wire.h \
	server/fanout/worker.c
EXTRA_DIST += server/fanout/README.md
