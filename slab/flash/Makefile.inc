slab_libslab_a_SOURCES += \
	slab/flash/hooks.h \
	slab/flash/move_in.c \
	slab/flash/move_out.c \
	slab/flash/saved.c \
	slab/flash/share.c \
	slab/flash/stub.c \
	slab/flash/stubs.h
EXTRA_DIST += slab/flash/README.md
