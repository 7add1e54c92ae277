noinst_LIBRARIES += server/journal/libjournal.a
server_journal_libjournal_a_SOURCES = \
	server/journal/announce.c server/journal/announce.h \
	server/journal/aside.c server/journal/aside.h \
	server/journal/bell.h \
	server/journal/buffer.c server/journal/buffer.h \
	server/journal/disk.c server/journal/disk.h \
	server/journal/dump_record.c server/journal/dump_record.h \
	server/journal/group.c \
	server/journal/impl.h \
	server/journal/inventory.c server/journal/inventory.h \
	server/journal/journal.c server/journal/journal.h \
	server/journal/kept.c server/journal/kept.h \
	server/journal/lanes.c server/journal/lanes.h \
	server/journal/large_string.c \
	server/journal/load.c \
	server/journal/lookahead.c server/journal/lookahead.h \
	server/journal/manifest.c server/journal/manifest.h \
	server/journal/marker.c \
	server/journal/missing.c server/journal/missing.h \
	server/journal/mixture.c server/journal/mixture.h \
	server/journal/observe.c \
	server/journal/omit.c \
	server/journal/open_groups.c server/journal/open_groups.h \
	server/journal/peek.c server/journal/peek.h \
	server/journal/plan.c \
	server/journal/prefetch.c server/journal/prefetch.h \
	server/journal/reader.c server/journal/reader.h \
	server/journal/refusal.c \
	server/journal/replay.c server/journal/replay.h \
	server/journal/replay_structure.c \
	server/journal/retain.c server/journal/retain.h \
	server/journal/salvage.c \
	server/journal/save_tree.c \
	server/journal/saver.c \
	server/journal/segments.c \
	server/journal/separate.c \
	server/journal/space.c \
	server/journal/state.c \
	server/journal/stubs.c \
	server/journal/survivors.c server/journal/survivors.h \
	server/journal/syncer.c \
	server/journal/timeline/debts.c \
	server/journal/timeline/files.c \
	server/journal/timeline/flushes.c \
	server/journal/timeline/impl.h \
	server/journal/timeline/rewind.c \
	server/journal/timeline/scan.c \
	server/journal/timeline/spans.c \
	server/journal/timeline/timeline.h \
	server/journal/unfinished.c server/journal/unfinished.h server/journal/unsynced.h \
	server/journal/window.c server/journal/window.h \
	server/journal/writer.c
EXTRA_DIST += server/journal/README.md
