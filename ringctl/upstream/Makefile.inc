# Only these files get hiredis's flags. They define _FILE_OFFSET_BITS, which renames functions of
# libc that tests replace with --wrap.
noinst_LIBRARIES += ringctl/upstream/libredis.a
ringctl_upstream_libredis_a_SOURCES = \
	ringctl/resp_client.c ringctl/resp_client.h \
	ringctl/upstream/discover.c \
	ringctl/upstream/fetcher.c ringctl/upstream/fetcher.h \
	ringctl/upstream/slots.c ringctl/upstream/slots.h \
	ringctl/upstream/redis.c \
	ringctl/upstream/redis_plain.c ringctl/upstream/redis_plain.h \
	ringctl/upstream/redis_client.c ringctl/upstream/redis_client.h
ringctl_upstream_libredis_a_CPPFLAGS = $(AM_CPPFLAGS) $(HIREDIS_CFLAGS)

ringctl_ringctl_SOURCES += \
	ringctl/upstream/crawl.c ringctl/upstream/crawl.h \
	ringctl/upstream/fingerprint.c ringctl/upstream/fingerprint.h \
	ringctl/upstream/interrupt.c ringctl/upstream/interrupt.h \
	ringctl/upstream/lookup.c ringctl/upstream/lookup.h \
	ringctl/upstream/memcached.c \
	ringctl/upstream/pace.c ringctl/upstream/pace.h \
	ringctl/upstream/source.h \
	ringctl/upstream/spool.c ringctl/upstream/spool.h \
	ringctl/upstream/upstream.c ringctl/upstream/upstream.h
EXTRA_DIST += ringctl/upstream/README.md
