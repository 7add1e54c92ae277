/* server/replicate/long_value.h: a value that goes out in pieces, each in a frame of its own. */
#ifndef SERVER_REPLICATE_LONG_VALUE_H
#define SERVER_REPLICATE_LONG_VALUE_H

#include "server/replicate/record.h"
#include "slab/store.h"

struct flash_value;

struct long_value {
	struct store_pin *pin; /* one of these two holds it, if one is under way */
	struct flash_value *copy;
	uint32_t cursor;   /* of store_pin_next */
	struct slice rest; /* of the part of the value that the cursor has reached */
	struct record record;
	char key[STORE_KEY_MAX];
};

static inline bool
long_value_is_under_way(const struct long_value *v)
{
	return v->pin != NULL || unlikely(v->copy != NULL);
}

/* V takes over PIN or COPY; the other is NULL. RECORD has the rest of the item. */
void long_value_begin(struct long_value *v, const struct record *record, struct store_pin *pin,
    struct flash_value *copy);

/* Copies the next N bytes of the value. */
void long_value_read(struct store *st, struct long_value *v, char *to, size_t n);

/* Does nothing if no value is under way. */
void long_value_release(struct store *st, struct long_value *v);

#endif
