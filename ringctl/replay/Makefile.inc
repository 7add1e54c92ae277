EXTRA_DIST += ringctl/replay/README.md

# These do no I/O, and are a library so that tests and fuzzers can link them.
noinst_LIBRARIES += ringctl/replay/libtranslate.a
ringctl_replay_libtranslate_a_SOURCES = \
	ringctl/replay/expiries.c ringctl/replay/expiries.h \
	ringctl/replay/tbl/rules.h \
	ringctl/replay/translate.c ringctl/replay/translate.h

ringctl_ringctl_SOURCES += \
	ringctl/replay/batch.c ringctl/replay/batch.h \
	ringctl/replay/databases.c \
	ringctl/replay/doubts.c ringctl/replay/doubts.h \
	ringctl/replay/evicted.c ringctl/replay/evicted.h \
	ringctl/replay/impl.h \
	ringctl/replay/replay.c ringctl/replay/replay.h \
	ringctl/replay/steps.c \
	ringctl/replay/streams.c \
	ringctl/replay/target.c ringctl/replay/target.h
