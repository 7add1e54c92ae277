slab_libslab_a_SOURCES += \
	slab/compress/all.c \
	slab/compress/dictionary.c slab/compress/dictionary.h \
	slab/compress/frame.c slab/compress/frame.h \
	slab/compress/swap.c \
	slab/compress/value.c slab/compress/value.h \
	slab/compress/codec.h
EXTRA_DIST += slab/compress/README.md
