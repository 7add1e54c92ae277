server_resp_libresp_a_SOURCES += \
	server/resp/admin/admin.c server/resp/admin/admin.h \
	server/resp/admin/catalog.c \
	server/resp/admin/client_filter.c server/resp/admin/client_filter.h \
	server/resp/admin/inspect.c server/resp/admin/inspect.h \
	server/resp/admin/clients.c \
	server/resp/admin/config.c \
	server/resp/admin/config_fixed.c server/resp/admin/config_fixed.h \
	server/resp/admin/tbl/parameters.h \
	server/resp/admin/config_tuning.c server/resp/admin/config_tuning.h \
	server/resp/admin/derived.h \
	server/resp/admin/info.c \
	server/resp/admin/loading.c \
	server/resp/admin/memory.c \
	server/resp/admin/monitor.c server/resp/admin/monitor.h \
	server/resp/admin/monitor_lines.c \
	server/resp/admin/monitor_log.c server/resp/admin/monitor_log.h \
	server/resp/admin/pause.c \
	server/resp/admin/replication.c server/resp/admin/replication.h \
	server/resp/admin/save.c \
	server/resp/admin/shutdown.c \
	server/resp/admin/sidecars.c \
	server/resp/admin/slowlog.c \
	server/resp/admin/tools.c server/resp/admin/tools.h
EXTRA_DIST += server/resp/admin/README.md
