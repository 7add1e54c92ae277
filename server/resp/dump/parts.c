/* server/resp/dump/parts.c: see parts.h. */
#include "server/resp/dump/parts.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>

#define KEPT_BYTES ((size_t)128 << 10) /* a larger part stays only while it is in use */

struct part_entry {
	struct slice key, value;
};

/* ---------------------------------------------------------------- loading */

static void
unload(struct loaded_part *part)
{
	buffer_fini(&part->bytes);
	buffer_fini(&part->entries);
	part->used_at = 0;
}

static struct loaded_part *
free_slot(struct dump_parts *p)
{
	struct loaded_part *oldest = NULL;

	for (struct loaded_part *part = p->loaded; part < p->loaded + PARTS_LOADED; part++) {
		if (part == p->has_key || part == p->has_value)
			continue;
		if (part->bytes.len > KEPT_BYTES)
			unload(part);
		if (oldest == NULL || part->used_at < oldest->used_at)
			oldest = part;
	}
	ASSERT(oldest != NULL && oldest != p->has_key && oldest != p->has_value);
	return oldest;
}

static struct loaded_part *
load(struct dump_parts *p, uint32_t index)
{
	const struct part_place place = p->places[index];
	struct loaded_part *part;
	struct part_entry entry;
	struct slice rest;

	for (part = p->loaded; part < p->loaded + PARTS_LOADED; part++)
		if (part->used_at != 0 && part->index == index)
			return part;
	part = free_slot(p);
	part->index = index;
	part->entries.len = 0;
	if (p->error == 0)
		p->error = scratch_read(p->scratch, place.offset, (size_t)place.len, &part->bytes);
	rest = buffer_bytes(&part->bytes);
	while (p->error == 0 && structure_take_entry(&rest, &entry.key, &entry.value))
		buffer_append(&part->entries, slice_of((const char *)&entry, sizeof(entry)));
	return part;
}

/* *HOLDER becomes the part that has the entry. */
static struct part_entry
entry_at(struct dump_parts *p, uint32_t rank, const struct loaded_part **holder)
{
	struct part_entry entry = {SLICE_LITERAL(""), SLICE_LITERAL("")};
	const size_t at = rank % p->per_part * sizeof(entry);
	struct loaded_part *part;

	ASSERT(p->arrived == p->count && rank / p->per_part < p->count);
	*holder = NULL;
	*holder = part = load(p, rank / p->per_part);
	part->used_at = ++p->uses;
	if (at < part->entries.len)
		memcpy(&entry, part->entries.data + at, sizeof(entry));
	else if (p->error == 0)
		p->error = part->entries.failed ? ENOMEM : EIO;
	return entry;
}

/* ---------------------------------------------------------------- the tree */

static struct slice
key_at(struct outside_tree *tree, uint32_t rank)
{
	struct dump_parts *p = (struct dump_parts *)tree;

	return entry_at(p, rank, &p->has_key).key;
}

static struct slice
value_at(struct outside_tree *tree, uint32_t rank)
{
	struct dump_parts *p = (struct dump_parts *)tree;

	return entry_at(p, rank, &p->has_value).value;
}

/* Compares the key at RANK with PREFIX followed by REST. */
static int
compare(struct dump_parts *p, uint32_t rank, struct slice prefix, struct slice rest)
{
	const struct loaded_part *holder;
	struct slice key = entry_at(p, rank, &holder).key;
	int order = memcmp(key.ptr, prefix.ptr, MIN(key.len, prefix.len));

	if (order != 0 || key.len < prefix.len)
		return order != 0 ? order : -1;
	slice_advance(&key, prefix.len);
	order = memcmp(key.ptr, rest.ptr, MIN(key.len, rest.len));
	return order != 0 ? order : (key.len > rest.len) - (key.len < rest.len);
}

/* A writer of an object seeks ascending keys, so the search gallops from the last result. */
static bool
find(struct outside_tree *tree, struct slice prefix, struct slice key, uint32_t *rank)
{
	struct dump_parts *p = (struct dump_parts *)tree;
	const uint32_t count = tree->structure.count;
	uint32_t low = 0, high = p->finger;

	if (high == 0 || compare(p, high - 1, prefix, key) < 0) {
		low = high;
		for (uint32_t step = 1; high < count && compare(p, high, prefix, key) < 0;
		     step *= 2) {
			low = high + 1;
			high += MIN(step, count - high);
		}
	}
	while (low < high) {
		const uint32_t middle = low + (high - low) / 2;

		if (compare(p, middle, prefix, key) < 0)
			low = middle + 1;
		else
			high = middle;
	}
	*rank = p->finger = low;
	return low < count && compare(p, low, prefix, key) == 0;
}

/* ---------------------------------------------------------------- life */

struct dump_parts *
dump_parts_new(struct scratch *scratch, unsigned type, uint32_t count)
{
	struct dump_parts *p = calloc(1, sizeof(*p) + count * sizeof(p->places[0]));

	if (p == NULL)
		return NULL;
	p->tree = (struct outside_tree){
	    .structure = {.is_tree = true, .type = (uint8_t)type, .form = FORM_OUTSIDE},
	    .key = key_at,
	    .value = value_at,
	    .find = find};
	p->scratch = scratch;
	p->count = count;
	return p;
}

void
dump_parts_free(struct dump_parts **parts)
{
	struct dump_parts *p = *parts;

	if (p == NULL)
		return;
	for (unsigned i = 0; i < PARTS_LOADED; i++)
		unload(&p->loaded[i]);
	buffer_fini(&p->key);
	free(p);
	*parts = NULL;
}

bool
dump_parts_add(struct dump_parts *p, uint32_t index, uint32_t entries, struct part_place place)
{
	ASSERT(index < p->count && p->places[index].len == 0 && place.len > 0);
	p->places[index] = place;
	p->tree.structure.count += entries;
	if (index == 0)
		p->per_part = entries;
	return ++p->arrived == p->count;
}
