server_resp_libresp_a_SOURCES += \
	server/resp/types/stream/build.c server/resp/types/stream/build.h \
	server/resp/types/stream/stream.c server/resp/types/stream/stream.h
EXTRA_DIST += server/resp/types/stream/README.md
