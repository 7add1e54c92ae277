server_resp_libresp_a_SOURCES += \
	server/resp/types/attempt.h \
	server/resp/types/collection.c server/resp/types/collection.h
