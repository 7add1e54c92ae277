server_resp_libresp_a_SOURCES += \
	server/resp/sentinel/audience.c \
	server/resp/sentinel/events.c \
	server/resp/sentinel/impl.h \
	server/resp/sentinel/minority.c \
	server/resp/sentinel/port.c \
	server/resp/sentinel/replies.c \
	server/resp/sentinel/role.c \
	server/resp/sentinel/sentinel.h \
	server/resp/sentinel/view.c server/resp/sentinel/view.h
EXTRA_DIST += server/resp/sentinel/README.md
