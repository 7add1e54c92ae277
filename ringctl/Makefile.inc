EXTRA_DIST += ringctl/README.md
bin_PROGRAMS += ringctl/ringctl
ringctl_ringctl_SOURCES = \
	ringctl/address.c \
	ringctl/ask.c \
	ringctl/buffer.h \
	ringctl/completion.c \
	ringctl/fleet.c ringctl/fleet.h \
	ringctl/help.c ringctl/help.h \
	ringctl/host_addresses.c ringctl/host_addresses.h \
	ringctl/kept.c ringctl/kept.h \
	ringctl/key_text.c ringctl/key_text.h \
	ringctl/kubernetes.c ringctl/kubernetes.h \
	ringctl/load_batch.c ringctl/load_batch.h \
	ringctl/main.c \
	ringctl/mistakes.c ringctl/mistakes.h \
	ringctl/operator.c \
	ringctl/option_ids.h \
	ringctl/options.c ringctl/options.h \
	ringctl/outfile.c ringctl/outfile.h \
	ringctl/parallel.c \
	ringctl/process.c \
	ringctl/time_limit.c ringctl/time_limit.h \
	ringctl/progress.c ringctl/progress.h \
	ringctl/record.c ringctl/record.h \
	ringctl/remembered.c ringctl/remembered.h \
	ringctl/resp_session.c ringctl/resp_session.h \
	ringctl/ringctl.h \
	ringctl/secrets.c \
	ringctl/secure.c \
	ringctl/server_url.c ringctl/server_url.h \
	ringctl/session.c ringctl/session.h \
	ringctl/shared_pools.c ringctl/shared_pools.h \
	ringctl/skips.c ringctl/skips.h \
	ringctl/statefulset.c ringctl/statefulset.h \
	ringctl/stats.c \
	ringctl/table.c ringctl/table.h \
	ringctl/usage.c ringctl/usage.h \
	ringctl/writer.c ringctl/writer.h \
	ringctl/tbl/commands.h \
	ringctl/tbl/options.h \
	ringctl/tbl/redis_cli.h \
	ringctl/tbl/skips.h \
	ringctl/tbl/statuses.h
ringctl_ringctl_LDADD = ringctl/upstream/libredis.a ringctl/parsers/libparsers.a \
	ringctl/aof/libparsers.a ringctl/replay/libtranslate.a \
	server/resp/libresp.a $(LIBS_JOURNAL) \
	net/libnet.a auth/libauth.a $(LIBS_AGREEMENT) $(LIBS_PROTO) $(HIREDIS_LIBS) $(JANSSON_LIBS)
