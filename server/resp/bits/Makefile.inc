server_resp_libresp_a_SOURCES += \
	server/resp/bits/bit_loops.c server/resp/bits/bit_loops.h \
	server/resp/bits/bitop.c server/resp/bits/fields.c server/resp/bits/search.c

EXTRA_DIST += server/resp/bits/README.md
