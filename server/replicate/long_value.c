/* server/replicate/long_value.c: see long_value.h. */
#include "server/replicate/long_value.h"

#include <string.h>

#include "base/assert.h"
#include "server/flash/loads.h"

void
long_value_begin(struct long_value *v, const struct record *record, struct store_pin *pin,
    struct flash_value *copy)
{
	ASSERT(!long_value_is_under_way(v) && (pin == NULL || copy == NULL));
	v->pin = pin;
	v->copy = copy;
	v->cursor = 0;
	v->rest = copy != NULL ? flash_value_bytes(copy) : slice_of(NULL, 0);
	v->record = *record;
	memcpy(v->key, record->key.ptr, record->key.len);
	v->record.key.ptr = v->key;
	v->record.offset = 0;
}

void
long_value_release(struct store *st, struct long_value *v)
{
	if (v->pin != NULL)
		store_unpin(st, v->pin);
	v->pin = NULL;
	flash_value_free(&v->copy);
}

void
long_value_read(struct store *st, struct long_value *v, char *to, size_t n)
{
	while (n > 0) {
		size_t part;

		if (v->rest.len == 0) {
			bool more =
			    store_pin_next(st, v->pin, &v->cursor, &v->rest.ptr, &v->rest.len);

			ASSERT(more);
		}
		part = n < v->rest.len ? n : v->rest.len;
		memcpy(to, v->rest.ptr, part);
		v->rest = slice_of(v->rest.ptr + part, v->rest.len - part);
		to += part;
		n -= part;
	}
}
