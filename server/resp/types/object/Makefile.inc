server_resp_libresp_a_SOURCES += \
	server/resp/types/object/build.c \
	server/resp/types/object/object.h \
	server/resp/types/object/flat.c \
	server/resp/types/object/pieces.c \
	server/resp/types/object/write.c
EXTRA_DIST += server/resp/types/object/README.md
