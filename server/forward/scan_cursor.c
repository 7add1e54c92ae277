/* server/forward/scan_cursor.c: see scan_cursor.h. */
#include "server/forward/scan_cursor.h"

#include <assert.h>

#include "cluster/topology.h"

#define POSITION_BITS 29u
#define NODE_BITS     8u
#define EPOCH_BITS    3u
#define INT_BITS      31u
#define MASK(bits)    ((UINT32_C(1) << (bits)) - 1)

/* The steps of a table that has not grown. XOR with them makes its positions one bit shorter. */
#define USUAL_STEPS (UINT32_C(1) << 13)

static_assert(POSITION_BITS + 1 + NODE_BITS + SCAN_SEAL_BITS == 53, "a double holds a cursor");
static_assert(TOPOLOGY_NODES_MAX <= 1u << NODE_BITS, "a cursor holds a node");
static_assert(2 * SCAN_STEPS_MAX < MASK(INT_BITS - EPOCH_BITS), "a cursor holds a position");

static unsigned
epoch_bits(struct scan_form form)
{
	return form.kind == SCAN_FORM_SINGLE ? EPOCH_BITS : 0;
}

/* Fibonacci hashing: an epoch with the same last bits changes the first ones. */
static uint32_t
epoch_mask(uint64_t epoch)
{
	return (uint32_t)(epoch * UINT64_C(0x4f1bbcdd)) & MASK(INT_BITS);
}

uint64_t
scan_cursor_write(struct scan_form form, const struct scan_place *place, bool is_local)
{
	const uint32_t seal = place->position != 0 ? place->seal & MASK(SCAN_SEAL_BITS) : 0;
	const uint64_t check = (place->epoch + seal) & MASK(SCAN_SEAL_BITS);
	uint64_t n;

	if (place->node == 0 && place->position == 0)
		return 0;
	if (form.kind == SCAN_FORM_OLD) {
		n = check << NODE_BITS | place->node;
		return (n << 1 | is_local) << POSITION_BITS | place->position;
	}
	if (form.kind == SCAN_FORM_SHARDED) {
		n = (uint64_t)(place->position ^ USUAL_STEPS) * form.nodes + place->node;
		return (n << 1 | is_local) << SCAN_SEAL_BITS | check;
	}
	n = scan_cursor_seal(place->position, seal, INT_BITS - epoch_bits(form));
	return n != 0 ? n << epoch_bits(form) ^ epoch_mask(place->epoch) : 0;
}

bool
scan_cursor_read(struct scan_form form, uint64_t cursor, struct scan_place *place, bool *is_local)
{
	uint64_t n;

	if (form.kind == SCAN_FORM_OLD) {
		n = cursor >> (POSITION_BITS + 1);
		*is_local = cursor >> POSITION_BITS & 1;
		place->position = cursor & MASK(POSITION_BITS);
		place->node = n & MASK(NODE_BITS);
		place->seal = ((n >> NODE_BITS) - place->epoch) & MASK(SCAN_SEAL_BITS);
	} else if (form.kind == SCAN_FORM_SHARDED) {
		n = cursor >> (SCAN_SEAL_BITS + 1);
		*is_local = cursor >> SCAN_SEAL_BITS & 1;
		place->position = (n / form.nodes ^ USUAL_STEPS) & MASK(POSITION_BITS);
		place->node = (unsigned)(n % form.nodes);
		place->seal = (cursor - place->epoch) & MASK(SCAN_SEAL_BITS);
	} else {
		n = (cursor ^ epoch_mask(place->epoch)) & MASK(INT_BITS);
		*is_local = false; /* a local scan with a cursor has covered the only primary */
		place->position = (uint32_t)(n >> epoch_bits(form));
		place->node = form.primary;
		place->seal = (INT_BITS - epoch_bits(form)) << SCAN_SEAL_BITS;
	}
	return place->node < form.nodes && scan_cursor_write(form, place, *is_local) == cursor;
}
