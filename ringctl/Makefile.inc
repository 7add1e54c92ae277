EXTRA_DIST += ringctl/README.md
bin_PROGRAMS += ringctl/ringctl
ringctl_ringctl_SOURCES = \
	ringctl/address.c \
	ringctl/ask.c \
	ringctl/buffer.h \
	ringctl/client.c \
	ringctl/fleet.c ringctl/fleet.h \
	ringctl/key_text.c ringctl/key_text.h \
	ringctl/main.c \
	ringctl/operator.c \
	ringctl/parallel.c \
	ringctl/progress.c ringctl/progress.h \
	ringctl/remembered.c ringctl/remembered.h \
	ringctl/ringctl.h \
	ringctl/secrets.c \
	ringctl/secure.c \
	ringctl/session.c ringctl/session.h \
	ringctl/stats.c \
	ringctl/table.c ringctl/table.h \
	ringctl/usage.c ringctl/usage.h \
	ringctl/writer.c ringctl/writer.h \
	ringctl/commands/advice.c \
	ringctl/commands/catch_up.c \
	ringctl/commands/certs.c \
	ringctl/commands/change.c \
	ringctl/commands/config.c \
	ringctl/commands/downgrade.c \
	ringctl/commands/failover.c \
	ringctl/commands/give.c \
	ringctl/commands/health.c \
	ringctl/commands/hotkeys.c \
	ringctl/commands/import.c \
	ringctl/commands/jobs.c \
	ringctl/commands/keys.c \
	ringctl/commands/latency.c \
	ringctl/commands/lists.c \
	ringctl/commands/misses.c \
	ringctl/commands/nodes.c \
	ringctl/commands/show.c \
	ringctl/commands/slow.c \
	ringctl/commands/standalone.c ringctl/commands/standalone.h \
	ringctl/commands/steps.c \
	ringctl/commands/top.c \
	ringctl/commands/users.c \
	ringctl/tbl/commands.h \
	ringctl/tbl/options.h \
	ringctl/tbl/skips.h \
	ringctl/tbl/statuses.h
ringctl_ringctl_LDADD = ringctl/import/libredis.a ringctl/import/libparsers.a \
	net/libnet.a auth/libauth.a $(LIBS_AGREEMENT) $(HIREDIS_LIBS) $(JANSSON_LIBS)
