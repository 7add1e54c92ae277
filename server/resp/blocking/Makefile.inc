server_resp_libresp_a_SOURCES += \
	server/resp/blocking.h \
	server/resp/blocking/blocking.c \
	server/resp/blocking/conditions.c server/resp/blocking/conditions.h
EXTRA_DIST += server/resp/blocking/README.md
