server_resp_libresp_a_SOURCES += \
	server/resp/dump/commands.c server/resp/dump/commands.h \
	server/resp/dump/dumps.c server/resp/dump/dumps.h \
	server/resp/dump/file.c server/resp/dump/file.h \
	server/resp/dump/parts.c server/resp/dump/parts.h \
	server/resp/dump/place.c server/resp/dump/place.h \
	server/resp/dump/records.c server/resp/dump/records.h \
	server/resp/dump/scratch.c server/resp/dump/scratch.h \
	server/resp/dump/sync.c \
	server/resp/dump/writer.c server/resp/dump/writer.h
EXTRA_DIST += server/resp/dump/README.md
