slab_libslab_a_SOURCES += \
	slab/headroom/free_space.c slab/headroom/free_space.h \
	slab/headroom/memory_ceiling.c slab/headroom/memory_ceiling.h \
	slab/headroom/overdraft.c slab/headroom/overdraft.h \
	slab/headroom/write_reserve.c slab/headroom/write_reserve.h
EXTRA_DIST += slab/headroom/README.md
