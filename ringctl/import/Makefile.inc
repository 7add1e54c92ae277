EXTRA_DIST += ringctl/import/README.md

ringctl_ringctl_SOURCES += \
	ringctl/import/at_start.c ringctl/import/at_start.h \
	ringctl/import/capacity.c ringctl/import/capacity.h \
	ringctl/import/copy.c ringctl/import/copy.h \
	ringctl/import/file.c ringctl/import/file.h \
	ringctl/import/fit.c ringctl/import/fit.h \
	ringctl/import/rivals.c ringctl/import/rivals.h \
	ringctl/import/rdb_load.c ringctl/import/rdb_load.h \
	ringctl/import/sink.c ringctl/import/sink.h
