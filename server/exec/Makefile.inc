noinst_LIBRARIES += server/exec/libexec.a
server_exec_libexec_a_SOURCES = \
	server/exec/admin.c \
	server/exec/arithmetic.c \
	server/exec/backup_pause.c server/exec/backup_pause.h \
	server/exec/backup.c server/exec/backup.h \
	server/exec/backup_stubs.c server/exec/backup_stubs.h \
	server/exec/batch.c \
	server/exec/binary.c \
	server/exec/classic.c \
	server/exec/count.c server/exec/count.h \
	server/exec/crawler.c \
	server/exec/exec.c server/exec/exec.h \
	server/exec/export.c server/exec/export.h \
	server/exec/fast_path.h server/exec/tbl/guards.h \
	server/exec/fetch_ahead.c \
	server/exec/impl.h \
	server/exec/loading.c server/exec/loading.h \
	server/exec/login.c \
	server/exec/meta.c \
	server/exec/moment/copier.c server/exec/moment/copier.h \
	server/exec/moment/fixer.c server/exec/moment/fixer.h \
	server/exec/moment/reply.c \
	server/exec/moment/spill.c server/exec/moment/spill.h \
	server/exec/moment/split.c server/exec/moment/split.h \
	server/exec/multiget.c \
	server/exec/pause.c server/exec/pause.h \
	server/exec/read_loop.h \
	server/exec/rest.c \
	server/exec/restore.c \
	server/exec/routed.c \
	server/exec/runs.c \
	server/exec/stats.c \
	server/exec/step.c server/exec/step.h \
	server/exec/storage.c \
	server/exec/stream.c \
	server/exec/text.c \
	server/exec/uploads.c server/exec/uploads.h \
	server/exec/value.h \
	server/exec/watch.c server/exec/watch.h
EXTRA_DIST += server/exec/README.md server/exec/moment/README.md
