/* slab/strings/tail.h: pins that hide the tail of a long key (tail.c). */
#ifndef SLAB_STRINGS_TAIL_H
#define SLAB_STRINGS_TAIL_H

#include "slab/item.h"

/* A pin is the address of its item, plus this if it hides the tail. */
#define PIN_HIDES_TAIL 1u

static_assert(PIN_HIDES_TAIL < CHUNK_UNIT, "the bit is free");

static inline unsigned
pin_hides_tail(const struct store_pin *pin)
{
	return (uintptr_t)pin & PIN_HIDES_TAIL;
}

static inline struct item *
pin_item(struct store_pin *pin)
{
	return (struct item *)(void *)((char *)pin - pin_hides_tail(pin));
}

/* Returns PIN, which holds the item of VIEW, so that it yields what VIEW shows. */
struct store_pin *pin_for_view(struct store_pin *pin, const struct store_view *view);

/* The first step of store_pin_next for a pin of IT that hides the tail. */
bool tail_skip(
    const struct store *st, struct item *it, uint32_t *cursor, const char **data, size_t *len);

/* Writes BYTES over what IT stores from OFFSET on. The caller holds the stripe. */
void value_write_at(const struct store *st, struct item *it, size_t offset, struct slice bytes);

#endif
