server_resp_libresp_a_SOURCES += \
	server/resp/types/attempt.h \
	server/resp/types/pops.c server/resp/types/pops.h \
	server/resp/types/slices.c \
	server/resp/types/transfer.c server/resp/types/transfer.h \
	server/resp/types/collection.c server/resp/types/collection.h

server_resp_libresp_a_SOURCES += \
	server/resp/types/hash.c server/resp/types/set.c \
	server/resp/types/prefetch.c server/resp/types/prefetch.h \
	server/resp/types/members.c server/resp/types/members.h server/resp/types/members_commands.c
include server/resp/types/expiring/Makefile.inc
include server/resp/types/object/Makefile.inc
include server/resp/types/zset/Makefile.inc
include server/resp/types/geo/Makefile.inc
include server/resp/types/list/Makefile.inc
include server/resp/types/sort/Makefile.inc
include server/resp/types/algebra/Makefile.inc
EXTRA_DIST += server/resp/types/README.md
