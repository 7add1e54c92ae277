server_resp_libresp_a_SOURCES += \
	server/resp/types/geo/earth.c server/resp/types/geo/earth.h \
	server/resp/types/geo/geo.h \
	server/resp/types/geo/members.c \
	server/resp/types/geo/parse.c \
	server/resp/types/geo/search.c \
	server/resp/types/geo/store.c
EXTRA_DIST += server/resp/types/geo/README.md
