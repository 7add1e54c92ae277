server_resp_libresp_a_SOURCES += \
	server/resp/hll/hll.c server/resp/hll/hll.h server/resp/hll/hll_loops.c server/resp/hll/hll_loops.h \
	server/resp/hll/pfadd.c server/resp/hll/pfcount.c server/resp/hll/value.h

EXTRA_DIST += server/resp/hll/README.md
