server_resp_libresp_a_SOURCES += \
	server/resp/short/answer.c \
	server/resp/short/batch.c \
	server/resp/short/client.c \
	server/resp/short/execute.c \
	server/resp/short/forward.c \
	server/resp/short/impl.h \
	server/resp/short/short.h
EXTRA_DIST += server/resp/short/README.md
