server_resp_libresp_a_SOURCES += \
	server/resp/types/list/at_once.c server/resp/types/list/at_once.h \
	server/resp/types/list/list.c server/resp/types/list/list.h \
	server/resp/types/list/move.c \
	server/resp/types/list/pop.c server/resp/types/list/pop.h \
	server/resp/types/list/search.c
EXTRA_DIST += server/resp/types/list/README.md
