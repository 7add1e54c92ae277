slab_libslab_a_SOURCES += \
	slab/structure.h slab/structure_skip.h \
	slab/tree/blob.c \
	slab/tree/check.c \
	slab/tree/commit.c \
	slab/tree/dense.c slab/tree/dense.h \
	slab/tree/dense_cell.c slab/tree/dense_cell.h \
	slab/tree/dense_edit.c \
	slab/tree/draft.c \
	slab/tree/due.c slab/tree/due.h \
	slab/tree/edit.c \
	slab/tree/encoding.h \
	slab/tree/find.c \
	slab/tree/form.c \
	slab/tree/inner.c \
	slab/tree/leaf.c \
	slab/tree/legend.c slab/tree/legend.h \
	slab/tree/node.c slab/tree/node.h \
	slab/tree/open.c \
	slab/tree/packed.c slab/tree/packed.h \
	slab/tree/shared.c \
	slab/tree/shrink.c slab/tree/shrink.h \
	slab/tree/skip.c \
	slab/tree/spare.c slab/tree/spare.h \
	slab/tree/state.h \
	slab/tree/transfer.c \
	slab/tree/tree.h \
	slab/tree/undo.c
EXTRA_DIST += slab/tree/README.md
