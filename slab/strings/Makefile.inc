slab_libslab_a_SOURCES += \
	slab/strings/concat.c slab/strings/concat.h \
	slab/strings/patch.h \
	slab/strings/seek.c slab/strings/seek.h \
	slab/strings/string_edit.c slab/strings/string_edit.h \
	slab/strings/string_grow.c slab/strings/string_grow.h \
	slab/strings/string_move.c slab/strings/string_move.h \
	slab/strings/string_restore.c \
	slab/strings/tail.c slab/strings/tail.h
EXTRA_DIST += slab/strings/README.md
