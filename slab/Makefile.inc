noinst_LIBRARIES += slab/libslab.a
slab_libslab_a_SOURCES = \
	slab/alloc.c slab/alloc.h \
	slab/batch.c \
	slab/budget.c slab/budget.h \
	slab/check.c \
	slab/class.c slab/class.h \
	slab/compact.c slab/compact.h \
	slab/crew.c slab/crew.h \
	slab/entry.c slab/entry.h \
	slab/evict.c slab/evict.h \
	slab/expire.c slab/expire.h \
	slab/flush.h slab/flush_marks.c slab/flush_marks.h slab/sweep.c \
	slab/ghost.c slab/ghost.h \
	slab/hidden.c slab/hidden.h \
	slab/hot.h \
	slab/index.c slab/index.h \
	slab/item.h \
	slab/keyspace.h \
	slab/large.c slab/large.h \
	slab/presence.c slab/presence.h slab/database_scan.h slab/item_limit.h \
	slab/look.h \
	slab/maintenance.c slab/maintenance.h \
	slab/move.c slab/move.h \
	slab/observe.c slab/observe.h \
	slab/sharing.h \
	slab/policy.c slab/policy.h \
	slab/page_size.h \
	slab/pending.c slab/pending.h \
	slab/queue.c slab/queue.h \
	slab/quota.h \
	slab/read.c slab/read.h \
	slab/ref.h \
	slab/release.c slab/release.h \
	slab/relink.c slab/relink.h \
	slab/relocate.c slab/relocate.h \
	slab/reserve.c slab/reserve.h \
	slab/restart.c slab/restart.h \
	slab/seqno.c slab/seqno.h \
	slab/split.c slab/split.h \
	slab/stash.c slab/stash.h \
	slab/state.h \
	slab/stats.c slab/stats.h \
	slab/store.c slab/store.h slab/store_options.h slab/store_stats.h \
	slab/subclass.c slab/subclass.h \
	slab/thread.c slab/thread.h \
	slab/timed.c \
	slab/unlink.c slab/unlink.h \
	slab/walk.c \
	slab/write.c
EXTRA_DIST += slab/README.md

include slab/quota/Makefile.inc
include slab/tree/Makefile.inc
include slab/compress/Makefile.inc
include slab/flash/Makefile.inc
include slab/strings/Makefile.inc
include slab/locks/Makefile.inc
include slab/moment/Makefile.inc
include slab/sampling/Makefile.inc
include slab/balance/Makefile.inc
include slab/headroom/Makefile.inc
