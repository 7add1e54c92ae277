EXTRA_DIST += ringctl/follow/README.md

ringctl_parsers_libparsers_a_SOURCES += ringctl/follow/replies.c ringctl/follow/replies.h

# These include hiredis's header.
ringctl_upstream_libredis_a_SOURCES += \
	ringctl/follow/follow.c ringctl/follow/follow.h \
	ringctl/follow/link.c \
	ringctl/follow/repair.c \
	ringctl/follow/survey.c ringctl/follow/survey.h

ringctl_ringctl_SOURCES += \
	ringctl/follow/applier.h \
	ringctl/follow/apply.c \
	ringctl/follow/backlog.c ringctl/follow/backlog.h \
	ringctl/follow/report.c ringctl/follow/report.h \
	ringctl/follow/shard.c ringctl/follow/shard.h \
	ringctl/follow/snapshot.c \
	ringctl/follow/start.c ringctl/follow/start.h \
	ringctl/follow/tbl/states.h \
	ringctl/follow/watch.c ringctl/follow/watch.h
