server_resp_libresp_a_SOURCES += \
	server/resp/types/stream/build.c server/resp/types/stream/build.h \
	server/resp/types/stream/claim.c \
	server/resp/types/stream/common.c server/resp/types/stream/common.h \
	server/resp/types/stream/deliver.c server/resp/types/stream/deliver.h \
	server/resp/types/stream/describe.c \
	server/resp/types/stream/groups.c \
	server/resp/types/stream/messages.c \
	server/resp/types/stream/pending.c \
	server/resp/types/stream/read.c server/resp/types/stream/read.h \
	server/resp/types/stream/stream.c server/resp/types/stream/stream.h
EXTRA_DIST += server/resp/types/stream/README.md
