/* t/fuzz/fuzz_edits.c: any bytes as the entries of a draft, and then as edits of that structure.
 * The first byte says how often the rest is repeated, so that short inputs make trees.
 * The input's length chooses the type, and so the encodings that are tried.
 * The rest is also a patch of a string, whose size and growth follow from the first byte.
 */
#include <stdint.h>

#include "slab/strings/string_edit.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* The stored structure repeats ENTRIES, byte for byte. */
static void
read_back(struct store *st, const struct store_key *key, struct slice entries)
{
	struct slice rest = entries, name, value;
	struct structure s;

	structure_init(&s, st, key, SLICE_LITERAL(""), STORE_STRING);
	ASSERT(structure_open(&s, 0) == STRUCTURE_OK);
	for (uint32_t rank = 0; rank < s.count; rank++) {
		rest = rest.len > 0 ? rest : entries;
		ASSERT(structure_take_entry(&rest, &name, &value));
		ASSERT(slice_equal(structure_key(&s, rank), name));
		ASSERT(slice_equal(structure_value(&s, rank), value));
	}
	structure_cancel(&s);
}

static void
build(struct store *st, const struct store_key *key, enum store_type type, struct slice bytes,
    unsigned times)
{
	struct structure *draft = structure_draft_new(st, key, SLICE_LITERAL(""), type, false);

	ASSERT(draft != NULL);
	for (unsigned i = 0; i < times; i++)
		structure_import(draft, bytes);
	if (structure_draft_link(draft, NULL, NULL) == STRUCTURE_OK)
		read_back(st, key, bytes);
	structure_draft_free(&draft);
}

static void
edit(struct store *st, const struct store_key *key, enum store_type type, struct slice bytes,
    bool is_part)
{
	struct structure s;

	structure_init(&s, st, key, SLICE_LITERAL(""), type);
	do {
		uint32_t shifted;

		ASSERT(structure_open(&s, STRUCTURE_WRITE) == STRUCTURE_OK);
		shifted = structure_edits_shift(bytes, s.count);
		(is_part ? structure_apply_part : structure_apply)(&s, bytes);
		ASSERT(!is_part || structure_has_failed(&s) || s.count == shifted);
	} while (structure_close(&s) == STRUCTURE_AGAIN);
	structure_fini(&s);
}

/* A patch that is refused changes nothing. */
static void
patch(struct store *st, const struct store_key *key, struct slice bytes, unsigned how)
{
	static const char zeros[40000];
	const size_t size = (size_t)(how / 16) * 2500, growth = how % 4 * (how & 4 ? 7001u : 1u);
	const struct store_head head = {.size = size + growth, .ms = (how & 8) != 0, .exptime = 99};
	struct structure_change change = {.edits = bytes};
	struct store_entry entry;
	enum store_result result;
	uint64_t effort = 0;

	if (store_set(st, key, &(struct store_head){.size = size}, zeros) != STORE_OK)
		return;
	change.before = store_seqno(st);
	result = string_edit_restore(st, key, &change, &head,
	    &(struct store_former){.seqno = change.before + 1}, NULL, &effort);
	store_enter(st, key, &entry);
	ASSERT(result != STORE_OK || entry.found);
	ASSERT(!entry.found ||
	    (entry.view.size == (result == STORE_OK ? head.size : size) &&
		store_view_seqno(&entry.view) == change.before + (result == STORE_OK)));
	store_leave(&entry);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct store_options options = {.memory_limit = 1u << 20, .index_power = 10};
	struct store_key key;
	enum store_type type;
	struct slice bytes;
	const char *error;
	struct store *st;

	if (size == 0)
		return 0;
	bytes = slice_of((const char *)data + 1, size - 1);
	store_thread_join();
	ASSERT(store_new(&st, &options, &error) == 0);
	key = store_key(st, "k", 1);
	type = STORE_HASH + size % (STORE_TYPES - STORE_HASH);
	build(st, &key, type, bytes, data[0]);
	for (unsigned i = 0; i < data[0]; i++)
		edit(st, &key, type, bytes, i % 4 == 3);
	store_check(st);
	patch(st, &key, bytes, data[0]);
	store_check(st);
	store_free(&st);
	store_thread_leave();
	return 0;
}
