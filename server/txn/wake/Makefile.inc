server_txn_libtxn_a_SOURCES += \
	server/txn/wake/census.c \
	server/txn/wake/deadlock.c \
	server/txn/wake/impl.h \
	server/txn/wake/peers.c \
	server/txn/wake/queue.c \
	server/txn/wake/sleeper.c \
	server/txn/wake/wake.h
EXTRA_DIST += server/txn/wake/README.md
