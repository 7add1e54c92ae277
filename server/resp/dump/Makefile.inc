server_resp_libresp_a_SOURCES += \
	server/resp/dump/sync.c
