noinst_LIBRARIES += server/resp/libresp.a
server_resp_libresp_a_SOURCES = \
	server/resp/abandoned.c server/resp/abandoned.h \
	server/resp/announce.c server/resp/announce.h \
	server/resp/call.c server/resp/call.h \
	server/resp/connection.c \
	server/resp/fast.c \
	server/resp/guards.h \
	server/resp/impl.h \
	server/resp/item.c server/resp/item.h \
	server/resp/mute.c server/resp/mute.h \
	server/resp/pace.c \
	server/resp/pubsub.c server/resp/pubsub.h server/resp/pubsub_info.c \
	server/resp/oversized.c \
	server/resp/recognise.c \
	server/resp/reply.c server/resp/reply.h \
	server/resp/resp.c server/resp/resp.h \
	server/resp/run.c \
	server/resp/session.c server/resp/session.h \
	server/resp/stall.c \
	server/resp/tally.c server/resp/tally.h \
	server/resp/wait.c
EXTRA_DIST += server/resp/README.md
include server/resp/types/Makefile.inc
include server/resp/program/Makefile.inc
include server/resp/short_multi/Makefile.inc
include server/resp/admin/Makefile.inc
include server/resp/dump/Makefile.inc
include server/resp/slots/Makefile.inc
include server/resp/sentinel/Makefile.inc
include server/resp/blocking/Makefile.inc
include server/resp/tracking/Makefile.inc
include server/resp/script/Makefile.inc
include server/resp/function/Makefile.inc
include server/resp/plan/Makefile.inc
include server/resp/convoy/Makefile.inc
include server/resp/strings/Makefile.inc
include server/resp/keys/Makefile.inc
include server/resp/acl/Makefile.inc
