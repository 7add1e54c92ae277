t/net/%: LDADD = $(LIBS_NET) $(TEST_LIBS)

CRITERION_UNIT += \
	t/net/test_address_book \
	t/net/test_channel \
	t/net/test_peer_client \
	t/net/test_tls_client
