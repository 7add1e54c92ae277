server_resp_libresp_a_SOURCES += \
	server/resp/convoy/convoy_admit.c \
	server/resp/convoy/convoy_lanes.c \
	server/resp/convoy/convoy_members.c \
	server/resp/convoy/write_convoy.c server/resp/convoy/write_convoy.h \
	server/resp/convoy/write_convoy_impl.h
EXTRA_DIST += server/resp/convoy/README.md
