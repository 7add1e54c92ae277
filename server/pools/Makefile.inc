noinst_LIBRARIES += server/pools/libpools.a
server_pools_libpools_a_SOURCES = \
	server/pools/change.c server/pools/change.h \
	server/pools/commands.c \
	server/pools/file.c \
	server/pools/impl.h \
	server/pools/overrides.c server/pools/overrides.h \
	server/pools/peers.c \
	server/pools/pools.c server/pools/pools.h \
	server/pools/propose.c \
	server/pools/record.c server/pools/record.h \
	server/pools/regions.c \
	server/pools/round.c server/pools/round.h \
	server/pools/saver.c server/pools/saver.h
EXTRA_DIST += server/pools/README.md
