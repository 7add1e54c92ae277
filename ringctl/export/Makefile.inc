EXTRA_DIST += ringctl/export/README.md

# These files need hiredis's flags; see ringctl/upstream/Makefile.inc.
ringctl_upstream_libredis_a_SOURCES += \
	ringctl/export/redis_links.c ringctl/export/redis_links.h \
	ringctl/export/redis_target.c

ringctl_ringctl_SOURCES += \
	ringctl/export/commands.c ringctl/export/commands.h \
	ringctl/export/convert.c ringctl/export/convert.h \
	ringctl/export/export.c ringctl/export/export.h \
	ringctl/export/json.c \
	ringctl/export/live.c \
	ringctl/export/memcached.c \
	ringctl/export/rdb.c \
	ringctl/export/release.c ringctl/export/release.h
