t/proto/%: LDADD = $(LIBS_PROTO) $(TEST_LIBS)

if HAVE_CMOCKA
UNIT += \
	t/proto/test_binary \
	t/proto/test_classic \
	t/proto/test_meta \
	t/proto/test_plain \
	t/proto/test_reply \
	t/proto/test_text
endif
CRITERION_UNIT += t/proto/test_dump

PROTO_WIRE = t/proto/rows.h t/proto/wire.c t/proto/wire.h
t_proto_test_binary_SOURCES = t/proto/test_binary.c $(PROTO_WIRE)
t_proto_test_classic_SOURCES = t/proto/test_classic.c $(PROTO_WIRE)
t_proto_test_meta_SOURCES = t/proto/test_meta.c $(PROTO_WIRE)
t_proto_test_reply_SOURCES = t/proto/test_reply.c $(PROTO_WIRE)
t_proto_test_plain_SOURCES = t/proto/test_plain.c $(PROTO_WIRE)
t_proto_test_text_SOURCES = t/proto/test_text.c $(PROTO_WIRE)
