noinst_LIBRARIES += server/resp/libresp.a
server_resp_libresp_a_SOURCES = \
	server/resp/abandoned.c server/resp/abandoned.h \
	server/resp/acl.h server/resp/acl_rules.c server/resp/acl_users.c \
	server/resp/announce.c server/resp/announce.h \
	server/resp/call.c server/resp/call.h \
	server/resp/catalog.c \
	server/resp/clients.c \
	server/resp/config.c \
	server/resp/connection.c \
	server/resp/counters.c \
	server/resp/dump.c \
	server/resp/exec.c \
	server/resp/expiry.c server/resp/expiry.h \
	server/resp/fast.c \
	server/resp/flush.c \
	server/resp/gather.c \
	server/resp/gathered.c server/resp/gathered.h \
	server/resp/get.c \
	server/resp/impl.h \
	server/resp/info.c \
	server/resp/item.c server/resp/item.h \
	server/resp/keys.c \
	server/resp/lcs.c \
	server/resp/lone_plan.c \
	server/resp/mget.c \
	server/resp/multi.c server/resp/multi.h \
	server/resp/mute.c server/resp/mute.h \
	server/resp/pace.c \
	server/resp/plan.c server/resp/plan.h server/resp/plan_impl.h \
	server/resp/portions.c \
	server/resp/pubsub.c server/resp/pubsub.h server/resp/pubsub_info.c \
	server/resp/ranges.c \
	server/resp/receipt.c server/resp/receipt.h \
	server/resp/recognise.c \
	server/resp/replication.c server/resp/replication.h \
	server/resp/reply.c server/resp/reply.h \
	server/resp/resp.c server/resp/resp.h \
	server/resp/rights.c \
	server/resp/run.c \
	server/resp/scan.c \
	server/resp/session.c server/resp/session.h \
	server/resp/set.c \
	server/resp/plan_memory.c server/resp/plan_replies.c \
	server/resp/several.c server/resp/several.h \
	server/resp/slowlog.c \
	server/resp/stall.c \
	server/resp/step.c \
	server/resp/tally.c server/resp/tally.h \
	server/resp/tools.c server/resp/tools.h \
	server/resp/wait.c
EXTRA_DIST += server/resp/README.md
include server/resp/types/Makefile.inc
include server/resp/program/Makefile.inc
include server/resp/short/Makefile.inc
include server/resp/admin/Makefile.inc
include server/resp/slots/Makefile.inc
include server/resp/sentinel/Makefile.inc
include server/resp/blocking/Makefile.inc
include server/resp/tracking/Makefile.inc
include server/resp/script/Makefile.inc
include server/resp/function/Makefile.inc
