server_resp_libresp_a_SOURCES += \
	server/resp/types/expiring/commands.c \
	server/resp/types/expiring/deadlines.c server/resp/types/expiring/deadlines.h \
	server/resp/types/expiring/reaper.c server/resp/types/expiring/reaper.h
EXTRA_DIST += server/resp/types/expiring/README.md
