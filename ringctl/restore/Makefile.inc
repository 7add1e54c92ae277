EXTRA_DIST += ringctl/restore/README.md
ringctl_ringctl_SOURCES += \
	ringctl/restore/access.c ringctl/restore/access.h \
	ringctl/restore/census.c ringctl/restore/census.h \
	ringctl/restore/erase.c ringctl/restore/erase.h \
	ringctl/restore/filter.c ringctl/restore/filter.h \
	ringctl/restore/footprint.c ringctl/restore/footprint.h \
	ringctl/restore/input.c ringctl/restore/input.h \
	ringctl/restore/plan.c ringctl/restore/plan.h \
	ringctl/restore/restore.c \
	ringctl/restore/summary.c ringctl/restore/summary.h
