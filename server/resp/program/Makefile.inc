server_resp_libresp_a_SOURCES += \
	server/resp/program.h \
	server/resp/program/frame.h \
	server/resp/program/program.c
