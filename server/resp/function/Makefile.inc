server_resp_libresp_a_SOURCES += \
	server/resp/function/change.c \
	server/resp/function/file.c \
	server/resp/function/function.h \
	server/resp/function/impl.h \
	server/resp/function/libset.c server/resp/function/libset.h \
	server/resp/function/list.c \
	server/resp/function/news.c \
	server/resp/function/node.c \
	server/resp/function/peers.c \
	server/resp/function/running.c
EXTRA_DIST += server/resp/function/README.md
