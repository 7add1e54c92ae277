/* t/slab/pools.h: what the tests of pools share. A key is a letter and a number. */
#ifndef T_SLAB_POOLS_H
#define T_SLAB_POOLS_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "slab/quota/slot.h"
#include "t/slab/structures.h"

#define MB ((size_t)1 << 20)

static inline void
install(const char *text)
{
	char error[QUOTA_ERROR_SIZE];
	struct quota_table table;

	if (!quota_table_parse(&table, slice_of_string(text), error))
		panic("%s: %s", text, error);
	ASSERT(quota_install(st, &table));
}

/* The key is valid until the thread's next call. */
static inline struct store_key
key_in(char letter, uint32_t n)
{
	static _Thread_local char name[1 + sizeof(n)];

	name[0] = letter;
	memcpy(name + 1, &n, sizeof(n));
	return store_key(st, name, sizeof(name));
}

static inline struct quota_stats
stats_of(char letter)
{
	const struct store_key key = key_in(letter, 0);
	struct quota_stats stats;

	ASSERT(quota_stats(st, quota_slot(st, &key), &stats));
	return stats;
}

static inline bool
put(char letter, uint32_t n, uint32_t size)
{
	static char zeros[MB];
	const struct store_key key = key_in(letter, n);
	const char *value = size + size % 99 <= sizeof(noise) ? noise + size % 99 : zeros;

	ASSERT(size <= sizeof(zeros));
	return store_set(st, &key, &(struct store_head){.size = size}, value) == STORE_OK;
}

static inline bool
get(char letter, uint32_t n)
{
	const struct store_key key = key_in(letter, n);
	struct store_view view;

	do {
		if (!store_read_begin(st, &key, STORE_READ_COUNT, &view)) {
			store_missed(st, &key);
			return false;
		}
	} while (!store_read_end(st, &view));
	quota_count_read(st, &key, true);
	return true;
}

static inline void
maintain(void)
{
	for (unsigned i = 0; i < 100000 && store_maintenance(st) == 0; i++)
		;
}

static inline void
assert_within_maximums(void)
{
	for (unsigned slot = 0; slot < slots_made(st); slot++)
		ASSERT(st->slots[slot].pages <= st->slots[slot].max);
}

#endif
