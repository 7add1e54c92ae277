noinst_LIBRARIES += server/stats/libstats.a
server_stats_libstats_a_SOURCES = \
	server/stats/checkup.c server/stats/checkup.h \
	server/stats/client_meter.c server/stats/client_meter.h \
	server/stats/client_table.c server/stats/client_table.h \
	server/stats/stats_clients.c server/stats/clients.h \
	server/stats/estimate.c server/stats/estimate.h \
	server/stats/impl.h \
	server/stats/memory.c server/stats/memory.h \
	server/stats/pools.c server/stats/pools.h \
	server/stats/prefix.c server/stats/prefix.h \
	server/stats/process.c server/stats/process.h \
	server/stats/setting_changes.c server/stats/setting_changes.h \
	server/stats/slow.c server/stats/slow.h \
	server/stats/stats.c server/stats/stats.h \
	server/stats/stats_commands.c \
	server/stats/stats_conns.c \
	server/stats/stats_general.c \
	server/stats/stats_hotkeys.c \
	server/stats/frequency.c server/stats/frequency.h \
	server/stats/stats_flash.c \
	server/stats/stats_journal.c \
	server/stats/stats_losses.c \
	server/stats/stats_pubsub.c \
	server/stats/stats_users.c server/stats/tbl/stats_users.h \
	server/stats/stats_walk.c \
	server/stats/writable.c server/stats/writable.h \
	server/stats/tbl/stats_general.h \
	server/stats/tbl/stats_items.h \
	server/stats/tbl/stats_flash.h \
	server/stats/tbl/stats_journal.h \
	server/stats/tbl/stats_pools.h \
	server/stats/tbl/stats_prefixes.h \
	server/stats/tbl/stats_pubsub.h \
	server/stats/tbl/stats_slabs.h
EXTRA_DIST += server/stats/README.md
