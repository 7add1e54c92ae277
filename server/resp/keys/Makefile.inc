server_resp_libresp_a_SOURCES += \
	server/resp/keys/databases.c server/resp/keys/databases.h \
	server/resp/keys/dump.c \
	server/resp/keys/expiry.c server/resp/keys/expiry.h \
	server/resp/keys/flush.c \
	server/resp/keys/gathered.c server/resp/keys/gathered.h \
	server/resp/keys/keys.c \
	server/resp/keys/scan.c
EXTRA_DIST += server/resp/keys/README.md
