slab_libslab_a_SOURCES += \
	slab/locks/holds.c slab/locks/holds.h \
	slab/locks/keylock.c slab/locks/keylock.h \
	slab/locks/loan.h \
	slab/locks/notes.c slab/locks/notes.h
EXTRA_DIST += slab/locks/README.md
