server_resp_libresp_a_SOURCES += \
	server/resp/tracking.h \
	server/resp/tracking/broadcast.c \
	server/resp/tracking/commands.c \
	server/resp/tracking/deliver.c \
	server/resp/tracking/follower.c \
	server/resp/tracking/impl.h \
	server/resp/tracking/interests.c \
	server/resp/tracking/peers.c \
	server/resp/tracking/tracker.c \
	server/resp/tracking/wire.c \
	server/resp/tracking/worker.c
EXTRA_DIST += server/resp/tracking/README.md
