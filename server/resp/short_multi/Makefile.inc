server_resp_libresp_a_SOURCES += \
	server/resp/short_multi/answer.c \
	server/resp/short_multi/batch.c \
	server/resp/short_multi/client.c \
	server/resp/short_multi/execute.c \
	server/resp/short_multi/forward.c \
	server/resp/short_multi/impl.h \
	server/resp/short_multi/short.h
EXTRA_DIST += server/resp/short_multi/README.md
