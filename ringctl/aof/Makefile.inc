EXTRA_DIST += ringctl/aof/README.md

# The parsers do no I/O, and are a library so that tests and fuzzers can link them.
noinst_LIBRARIES += ringctl/aof/libparsers.a
ringctl_aof_libparsers_a_SOURCES = \
	ringctl/aof/manifest.c ringctl/aof/manifest.h \
	ringctl/aof/reader.c ringctl/aof/reader.h

ringctl_ringctl_SOURCES += \
	ringctl/aof/aof.c ringctl/aof/aof.h \
	ringctl/aof/deadlines.c \
	ringctl/aof/files.c \
	ringctl/aof/impl.h \
	ringctl/aof/load.c \
	ringctl/aof/spared.c ringctl/aof/spared.h \
	ringctl/aof/survey.c
