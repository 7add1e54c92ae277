slab_libslab_a_SOURCES += \
	slab/compress/all.c \
	slab/compress/dictionary.c slab/compress/dictionary.h \
	slab/compress/frame.c slab/compress/frame.h \
	slab/compress/swap.c \
	slab/compress/value.c slab/compress/value.h \
	slab/compress/codec.h
EXTRA_DIST += slab/compress/README.md

# The compressor, which decides what the codec does.
slab_libslab_a_SOURCES += \
	slab/compress/attempt.c \
	slab/compress/compressor.c \
	slab/compress/compressor.h \
	slab/compress/heated.c \
	slab/compress/hooks.h \
	slab/compress/policy.h \
	slab/compress/pressure.c \
	slab/compress/review.c \
	slab/compress/scan.c \
	slab/compress/train.c \
	slab/compress/train.h \
	slab/compress/writer.c
