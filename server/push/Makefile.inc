noinst_LIBRARIES += server/push/libpush.a
server_push_libpush_a_SOURCES = \
	server/push/impl.h \
	server/push/mailbox.c \
	server/push/match.c \
	server/push/message.c server/push/message.h \
	server/push/notify.c server/push/notify.h \
	server/push/push.c server/push/push.h \
	server/push/registry.c server/push/registry.h \
	server/push/rights.c server/push/rights.h \
	server/push/shared.c server/push/shared.h \
	server/push/subscriber.c server/push/subscriber.h \
	server/push/tbl/notify_changes.h
EXTRA_DIST += server/push/README.md
