noinst_LIBRARIES += server/http/libhttp.a
server_http_libhttp_a_SOURCES = \
	server/http/access.c \
	server/http/answer.c \
	server/http/basic.c server/http/basic.h \
	server/http/exchange.c server/http/exchange.h \
	server/http/exposition.c server/http/exposition.h \
	server/http/figures.c server/http/figures.h \
	server/http/files.c server/http/files.h \
	server/http/framing.c server/http/framing.h \
	server/http/http.c server/http/http.h \
	server/http/impl.h \
	server/http/inside.c server/http/inside.h \
	server/http/items.c \
	server/http/jobs.c \
	server/http/latencies.c server/http/latencies.h \
	server/http/metrics.c \
	server/http/old_peers.c server/http/old_peers.h \
	server/http/origin.c server/http/origin.h \
	server/http/pool_header.c \
	server/http/prefixes.c \
	server/http/reply.c server/http/reply.h \
	server/http/session.c server/http/session.h \
	server/http/shared_text.c server/http/shared_text.h \
	server/http/tokens.c server/http/tokens.h \
	server/http/usage.c \
	server/http/view.c \
	server/http/tbl/memcached.h
EXTRA_DIST += server/http/README.md

nodist_server_http_libhttp_a_SOURCES = server/http/openapi.c server/http/page.c
# Files that the server sends, as arrays of bytes.
write_bytes = $(AM_V_GEN)$(MKDIR_P) $(@D) && name=file_$$(basename $@ .c) && { \
	echo '\#include "server/http/files.h"' && echo "const unsigned char $$name[] = {" && \
	od -An -v -t u1 $< | sed 's/  */,/g; s/^,//; s/$$/,/' && echo "}; const size_t $${name}_len = sizeof($$name);"; } > $@
server/http/openapi.c: server/http/openapi.json
	$(write_bytes)
server/http/page.c: server/http/page.html
	$(write_bytes)
CLEANFILES += server/http/openapi.c server/http/page.c
EXTRA_DIST += server/http/openapi.json server/http/page.html
