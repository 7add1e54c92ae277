noinst_LIBRARIES += server/txn/libtxn.a
server_txn_libtxn_a_SOURCES = \
	server/txn/abandon.c \
	server/txn/announce.c \
	server/txn/branch.c server/txn/branch.h \
	server/txn/budget.c server/txn/budget.h \
	server/txn/flush.h \
	server/txn/further.c \
	server/txn/host.c \
	server/txn/impl.h \
	server/txn/deputy.c \
	server/txn/drain.c \
	server/txn/local.c \
	server/txn/log.c \
	server/txn/message.c \
	server/txn/open.c \
	server/txn/part.c \
	server/txn/peers.c \
	server/txn/phase.h \
	server/txn/planning.c \
	server/txn/tbl/phases.h \
	server/txn/tbl/verdicts.h \
	server/txn/tearing.c \
	server/txn/worker.c \
	server/txn/writes.c \
	server/txn/retry.c \
	server/txn/reuse.h \
	server/txn/rights.c \
	server/txn/txn.c server/txn/txn.h \
	server/txn/watch.c
EXTRA_DIST += server/txn/README.md
include server/txn/wake/Makefile.inc
