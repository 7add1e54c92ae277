slab_libslab_a_SOURCES += \
	slab/compress/codec.h
