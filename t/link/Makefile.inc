# The test programs run several nodes in one thread.
t/link/%: LDADD = server/io/libio.a $(LIBS_MEMBERSHIP) $(TEST_LIBS)

if HAVE_CMOCKA
UNIT += \
	t/link/test_link \
	t/link/test_peer \
	t/link/test_sidecar
endif

# These scripts run real clusters.
SCRIPT_TESTS += \
	t/link/secured.py \
	t/link/slow_handshake.py \
	t/link/tls.py
