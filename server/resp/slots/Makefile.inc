server_resp_libresp_a_SOURCES += \
	server/resp/slots/cluster.c \
	server/resp/slots/map.c server/resp/slots/map.h
server_resp_libresp_a_SOURCES += server/resp/slots/redirect.c server/resp/slots/redirect.h
EXTRA_DIST += server/resp/slots/README.md
server_resp_libresp_a_SOURCES += server/resp/slots/local.c server/resp/slots/local.h
