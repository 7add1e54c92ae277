slab_libslab_a_SOURCES += \
	slab/moment/deaths.c \
	slab/moment/hooks.h slab/moment/impl.h \
	slab/moment/moment.c slab/moment/moment.h \
	slab/moment/trees.c
EXTRA_DIST += slab/moment/README.md
