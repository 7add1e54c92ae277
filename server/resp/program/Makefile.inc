server_resp_libresp_a_SOURCES += \
	server/resp/program.h \
	server/resp/program/context.c \
	server/resp/program/frame.c server/resp/program/frame.h \
	server/resp/program/program.c \
	server/resp/program/strings.c
EXTRA_DIST += server/resp/program/README.md
