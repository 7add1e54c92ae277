/* slab/strings/patch.h: collects the spans of a string's edit, and encodes them (string_edit.c). */
#ifndef SLAB_STRINGS_PATCH_H
#define SLAB_STRINGS_PATCH_H

#include "slab/observe.h"
#include "slab/strings/string_edit.h"

/* What observers get for an edit. */
struct patch {
	struct structure_change change;
	char bytes[STRING_PATCH_MAX];
};

static inline void
string_edit_init(struct string_edit *edit, uint64_t before)
{
	edit->before = before;
	edit->grows_at_front = false;
	edit->bytes = edit->count = 0;
}

/* The N bytes at OFFSET are new. If there are too many spans, the two nearest become one. */
void string_edit_add(struct string_edit *edit, size_t offset, size_t n);

/* Whether observers get EDIT, which leads to a string of SIZE bytes. */
static inline bool
string_edit_is_reported(const struct store *st, const struct string_edit *edit, size_t size)
{
	return size >= STRING_EDIT_SIZE_MIN && edit->before != 0 && edit->bytes <= size / 2 &&
	    edit->bytes <= STRING_EDIT_BYTES_MAX && observed(st);
}

/* Encodes EDIT with the bytes of IT, which has the new value of SIZE bytes. Returns the change. */
const struct structure_change *patch_encode(struct patch *p, const struct store *st,
    struct item *it, uint32_t size, const struct string_edit *edit);

#endif
