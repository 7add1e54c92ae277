/* t/slab/structures.h: a store, chance and memory pressure for the tests of structures. */
#ifndef T_SLAB_STRUCTURES_H
#define T_SLAB_STRUCTURES_H

#include <stdio.h>
#include <stdlib.h>

#include "slab/class.h"
#include "slab/structure.h"

#define NOTHING   SLICE_LITERAL("")
#define BYTES_MAX 30000u

static struct store *st;
static char noise[2 * BYTES_MAX];
static _Thread_local uint64_t chance;

static inline uint32_t
below(uint32_t n)
{
	chance = chance * 6364136223846793005u + 1442695040888963407u;
	return (uint32_t)((chance >> 33) % n);
}

static inline struct store *
make_store(struct store_options options)
{
	struct store *made;
	const char *error;

	options.index_power = 10;
	ASSERT(store_new(&made, &options, &error) == 0);
	store_clock_set(made, 10);
	return made;
}

static inline void
set_up(void)
{
	const char *seed = getenv("SEED");

	chance = seed != NULL ? strtoull(seed, NULL, 10) : 1;
	for (size_t i = 0; i < sizeof(noise); i++)
		noise[i] = (char)below(256);
	store_thread_join();
}

/* No chunk may be left once all items are gone. */
static inline void
tear_down(void)
{
	uint64_t used = 1;

	store_check(st);
	store_flush(st, 0);
	for (unsigned i = 0; i < 1000 && used > 0; i++) {
		store_clock_set(st, store_clock(st) + 1);
		(void)store_maintenance(st);
		used = 0;
		for (uint32_t id = 1; id <= classes_made(st); id++)
			used += st->classes[id].used + st->classes[id].nodes;
	}
	ASSERT(used == 0);
	store_free(&st);
	store_thread_leave();
}

static inline struct store_key
key_of(struct store *in, unsigned k)
{
	return store_key(in, &"abcdefghijklmnop"[k], 1);
}

static inline void
add_strings(unsigned n, uint32_t size)
{
	char name[16];

	while (n-- > 0) {
		const int len = snprintf(name, sizeof(name), "s%u", below(1u << 30));
		const struct store_key key = store_key(st, name, (size_t)len);

		(void)store_set(st, &key, &(struct store_head){.size = size}, noise);
	}
}

static inline void
move_a_page(void)
{
	const uint32_t from =
	    below(3) == 0 ? st->node_class : 1 + below(below(2) ? st->node_class : 8);

	(void)store_reassign(st, (int)from, STORE_POOL);
	(void)store_maintenance(st);
}

#endif
