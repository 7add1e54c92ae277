slab_libslab_a_SOURCES += \
	slab/quota/install.c \
	slab/quota/limits.c \
	slab/quota/quota_setting.c \
	slab/quota/quota_table.c slab/quota/quota_table.h \
	slab/quota/slot.h \
	slab/quota/strays.c \
	slab/quota/subset.c
EXTRA_DIST += slab/quota/README.md
