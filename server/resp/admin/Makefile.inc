server_resp_libresp_a_SOURCES += \
	server/resp/admin/admin.c server/resp/admin/admin.h \
	server/resp/admin/client_filter.c server/resp/admin/client_filter.h \
	server/resp/admin/monitor.c server/resp/admin/monitor.h \
	server/resp/admin/monitor_lines.c \
	server/resp/admin/monitor_log.c server/resp/admin/monitor_log.h \
	server/resp/admin/pause.c \
	server/resp/admin/save.c \
	server/resp/admin/sidecars.c
EXTRA_DIST += server/resp/admin/README.md
