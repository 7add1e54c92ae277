noinst_LIBRARIES += proto/libproto.a
proto_libproto_a_SOURCES = \
	proto/admin.c \
	proto/base64.c proto/base64.h \
	proto/binary.c proto/binary.h \
	proto/cached.c proto/cached.h proto/tbl/cached_commands.h \
	proto/classic.c proto/classic.h \
	proto/command.c proto/command.h \
	proto/escape.c proto/escape.h \
	proto/meta.c proto/meta.h \
	proto/plain_read.h \
	proto/values_pool.h \
	proto/reply.c proto/reply.h \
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
EXTRA_DIST += proto/README.md
