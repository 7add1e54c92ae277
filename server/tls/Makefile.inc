noinst_LIBRARIES += server/tls/libtls.a
server_tls_libtls_a_SOURCES = \
	server/tls/tls.c server/tls/tls.h \
	server/tls/tls_describe.c \
	server/tls/tls_options.c server/tls/tls_options.h \
	server/tls/tls_trust.c server/tls/tls_trust.h
EXTRA_DIST += server/tls/README.md
