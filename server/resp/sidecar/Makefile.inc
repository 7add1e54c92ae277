server_resp_libresp_a_SOURCES += \
	server/resp/sidecar/agent.c server/resp/sidecar/delegate.c server/resp/sidecar/feed.c \
	server/resp/sidecar/sidecar.h

EXTRA_DIST += server/resp/sidecar/README.md
