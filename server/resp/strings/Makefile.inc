server_resp_libresp_a_SOURCES += \
	server/resp/strings/counters.c \
	server/resp/strings/get.c \
	server/resp/strings/lcs.c \
	server/resp/strings/ranges.c \
	server/resp/strings/set.c
EXTRA_DIST += server/resp/strings/README.md
