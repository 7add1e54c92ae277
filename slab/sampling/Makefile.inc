slab_libslab_a_SOURCES += \
	slab/sampling/census.c slab/sampling/census.h \
	slab/sampling/miniature.c slab/sampling/miniature.h \
	slab/sampling/sampled.c slab/sampling/sampled.h
EXTRA_DIST += slab/sampling/README.md
