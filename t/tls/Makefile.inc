# Renewal, bad certificates, third-party clients and unfinished handshakes.

SCRIPT_TESTS += \
	t/tls/clients.py \
	t/tls/credentials.py \
	t/tls/everywhere.py \
	t/tls/files.py \
	t/tls/peers.py \
	t/tls/renewal.py \
	t/tls/revocation.py \
	t/tls/ringctl.py \
	t/tls/trust.py \
	t/tls/unfinished.py
THREAD_TESTS += \
	t/tls/clients.py \
	t/tls/renewal.py

EXTRA_DIST += t/tls/README.md
