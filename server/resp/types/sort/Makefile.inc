server_resp_libresp_a_SOURCES += \
	server/resp/types/sort/options.c \
	server/resp/types/sort/options.h \
	server/resp/types/sort/sort.c \
	server/resp/types/sort/sort.h \
	server/resp/types/sort/source.c
EXTRA_DIST += server/resp/types/sort/README.md
