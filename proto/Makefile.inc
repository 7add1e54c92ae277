noinst_LIBRARIES += proto/libproto.a
proto_libproto_a_SOURCES = \
	proto/admin.c \
	proto/base64.c proto/base64.h \
	proto/binary.c proto/binary.h \
	proto/classic.c proto/classic.h \
	proto/command.c proto/command.h \
	proto/escape.c proto/escape.h \
	proto/meta.c proto/meta.h \
	proto/plain_read.h \
	proto/reply.c proto/reply.h \
	proto/resp/dump.c proto/resp/dump.h \
	proto/resp/number.c proto/resp/number.h \
	proto/resp/parse.c proto/resp/parse.h \
	proto/resp/plain.h \
	proto/resp/synopsis.c proto/resp/synopsis.h \
	proto/resp/table.c proto/resp/table.h \
	proto/resp/tbl/commands.h \
	proto/resp/tbl/connection.h \
	proto/resp/tbl/flush.h \
	proto/resp/tbl/keys.h \
	proto/resp/tbl/pubsub.h \
	proto/resp/tbl/strings.h \
	proto/resp/tbl/tools.h \
	proto/resp/tbl/transactions.h \
	proto/resp/write.h \
	proto/rest.c proto/rest.h \
	proto/text.c proto/text.h \
	proto/tbl/binary_commands.h \
	proto/tbl/commands.h \
	proto/tbl/opcodes.h \
	proto/tbl/replies.h \
	proto/tbl/rest_commands.h \
	proto/tbl/statuses.h \
	proto/tbl/text_commands.h \
	proto/tbl/watches.h
EXTRA_DIST += proto/README.md proto/resp/README.md
