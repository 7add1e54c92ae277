EXTRA_DIST += ringctl/import/README.md

# The parsers do no I/O, and are a library so that tests and fuzzers can link them.
noinst_LIBRARIES += ringctl/import/libparsers.a
ringctl_import_libparsers_a_SOURCES = \
	ringctl/import/decode.c ringctl/import/decode.h \
	ringctl/import/item.h \
	ringctl/import/json_item.c ringctl/import/json_item.h \
	ringctl/import/json_value.c ringctl/import/json_value.h \
	ringctl/import/lines.c ringctl/import/lines.h \
	ringctl/import/memcached_reply.c ringctl/import/memcached_reply.h \
	ringctl/import/rdb_file.c ringctl/import/rdb_file.h \
	ringctl/import/url.c ringctl/import/url.h

# Only these files get hiredis's flags. They define _FILE_OFFSET_BITS, which renames functions of
# libc that tests replace with --wrap.
noinst_LIBRARIES += ringctl/import/libredis.a
ringctl_import_libredis_a_SOURCES = \
	ringctl/resp_client.c ringctl/resp_client.h \
	ringctl/import/discover.c \
	ringctl/import/fetcher.c ringctl/import/fetcher.h \
	ringctl/import/slots.c ringctl/import/slots.h \
	ringctl/import/redis.c \
	ringctl/import/redis_plain.c ringctl/import/redis_plain.h \
	ringctl/import/redis_client.c ringctl/import/redis_client.h
ringctl_import_libredis_a_CPPFLAGS = $(AM_CPPFLAGS) $(HIREDIS_CFLAGS)

ringctl_ringctl_SOURCES += \
	ringctl/import/capacity.c ringctl/import/capacity.h \
	ringctl/import/copy.c ringctl/import/copy.h \
	ringctl/import/crawl.c ringctl/import/crawl.h \
	ringctl/import/file.c ringctl/import/file.h \
	ringctl/import/fit.c ringctl/import/fit.h \
	ringctl/import/interrupt.c ringctl/import/interrupt.h \
	ringctl/import/memcached.c \
	ringctl/import/pace.c ringctl/import/pace.h \
	ringctl/import/rivals.c ringctl/import/rivals.h \
	ringctl/import/rdb_load.c ringctl/import/rdb_load.h \
	ringctl/import/sink.c ringctl/import/sink.h \
	ringctl/import/source.h \
	ringctl/import/spool.c ringctl/import/spool.h \
	ringctl/import/upstream.c ringctl/import/upstream.h
