server_resp_libresp_a_SOURCES += \
	server/resp/types/zset/zset.c \
	server/resp/types/zset/zset.h
