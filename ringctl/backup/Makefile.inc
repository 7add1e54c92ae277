EXTRA_DIST += ringctl/backup/README.md ringctl/backup/past/README.md
ringctl_ringctl_SOURCES += \
	ringctl/backup/backup.c \
	ringctl/backup/before_drop.c ringctl/backup/before_drop.h \
	ringctl/backup/catalog.c ringctl/backup/catalog.h \
	ringctl/backup/consistent.c ringctl/backup/consistent.h \
	ringctl/backup/coverage.c ringctl/backup/coverage.h \
	ringctl/backup/destination.c ringctl/backup/destination.h \
	ringctl/backup/infile.c ringctl/backup/infile.h \
	ringctl/backup/item_reader.c ringctl/backup/item_reader.h \
	ringctl/backup/journal_source.c ringctl/backup/journal_source.h \
	ringctl/backup/kind.c ringctl/backup/kind.h \
	ringctl/backup/libraries.c ringctl/backup/libraries.h \
	ringctl/backup/output.c ringctl/backup/output.h \
	ringctl/backup/parts.c ringctl/backup/parts.h \
	ringctl/backup/retention.c ringctl/backup/retention.h \
	ringctl/backup/rotation.c ringctl/backup/rotation.h \
	ringctl/backup/pause.c ringctl/backup/pause.h \
	ringctl/backup/staging.c ringctl/backup/staging.h \
	ringctl/backup/past/choose.c \
	ringctl/backup/past/node_log.c ringctl/backup/past/node_log.h \
	ringctl/backup/past/past.c ringctl/backup/past/past.h \
	ringctl/backup/past/report.c \
	ringctl/backup/past/side_files.c \
	ringctl/backup/past/state.c \
	ringctl/backup/past/whole.c \
	ringctl/backup/stream.c ringctl/backup/stream.h \
	ringctl/backup/walk.c ringctl/backup/walk.h
