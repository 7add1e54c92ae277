noinst_LIBRARIES += slab/libslab.a
slab_libslab_a_SOURCES = \
	slab/balance.c slab/balance.h \
	slab/batch.c \
	slab/budget.c slab/budget.h \
	slab/census.c slab/census.h \
	slab/check.c \
	slab/class.c slab/class.h \
	slab/compact.c slab/compact.h \
	slab/concat.c slab/concat.h \
	slab/donor.c slab/donor.h \
	slab/entry.c slab/entry.h \
	slab/evict.c slab/evict.h \
	slab/expire.c slab/expire.h \
	slab/flush.h slab/flush_marks.c slab/flush_marks.h slab/sweep.c \
	slab/ghost.c slab/ghost.h \
	slab/holds.c slab/holds.h \
	slab/hot.h \
	slab/index.c slab/index.h \
	slab/item.h \
	slab/keylock.c slab/keylock.h \
	slab/keyspace.h \
	slab/large.c slab/large.h \
	slab/presence.c slab/presence.h slab/database_scan.h \
	slab/seek.c slab/seek.h \
	slab/string_grow.c slab/string_grow.h \
	slab/string_move.c slab/string_move.h \
	slab/loan.h \
	slab/look.h \
	slab/maintenance.c slab/maintenance.h \
	slab/miniature.c slab/miniature.h \
	slab/move.c slab/move.h \
	slab/notes.c slab/notes.h \
	slab/observe.c slab/observe.h \
	slab/sharing.h \
	slab/memory_ceiling.c slab/memory_ceiling.h \
	slab/overdraft.c slab/overdraft.h \
	slab/policy.c slab/policy.h \
	slab/write_reserve.c slab/write_reserve.h \
	slab/page_size.h \
	slab/pending.c slab/pending.h \
	slab/queue.c slab/queue.h \
	slab/quota.h \
	slab/quota_setting.c slab/quota_table.c slab/quota_table.h \
	slab/read.c slab/read.h \
	slab/ref.h \
	slab/release.c slab/release.h \
	slab/relink.c slab/relink.h \
	slab/relocate.c slab/relocate.h \
	slab/reserve.c slab/reserve.h \
	slab/restart.c slab/restart.h \
	slab/sampled.c slab/sampled.h \
	slab/seqno.c slab/seqno.h \
	slab/split.c slab/split.h \
	slab/stash.c slab/stash.h \
	slab/state.h \
	slab/stats.c slab/stats.h \
	slab/store.c slab/store.h slab/store_options.h slab/store_stats.h \
	slab/string_edit.c slab/string_edit.h slab/string_restore.c slab/patch.h \
	slab/tail.c slab/tail.h \
	slab/thread.c slab/thread.h \
	slab/timed.c \
	slab/unlink.c slab/unlink.h \
	slab/vacant.c slab/vacant.h \
	slab/walk.c \
	slab/write.c
EXTRA_DIST += slab/README.md

include slab/quota/Makefile.inc
include slab/tree/Makefile.inc
include slab/compress/Makefile.inc
