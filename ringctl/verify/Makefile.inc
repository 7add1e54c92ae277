EXTRA_DIST += ringctl/verify/README.md

ringctl_ringctl_SOURCES += \
	ringctl/tbl/differences.h \
	ringctl/verify/collect.c \
	ringctl/verify/findings.c \
	ringctl/verify/ledger.c ringctl/verify/ledger.h \
	ringctl/verify/piles.c ringctl/verify/piles.h \
	ringctl/verify/recheck.c \
	ringctl/verify/verify.c ringctl/verify/verify.h
