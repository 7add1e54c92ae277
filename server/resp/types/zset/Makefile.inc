server_resp_libresp_a_SOURCES += \
	server/resp/types/zset/member_commands.c \
	server/resp/types/zset/range.c server/resp/types/zset/range.h \
	server/resp/types/zset/range_commands.c \
	server/resp/types/zset/zset.c server/resp/types/zset/zset.h
EXTRA_DIST += server/resp/types/zset/README.md
