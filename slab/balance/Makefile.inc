slab_libslab_a_SOURCES += \
	slab/balance/balance.c slab/balance/balance.h \
	slab/balance/donor.c slab/balance/donor.h \
	slab/balance/reassign.c \
	slab/balance/vacant.c slab/balance/vacant.h
EXTRA_DIST += slab/balance/README.md
