/* proto/resp/table.c: see table.h. */
#include "proto/resp/table.h"

#include <assert.h>
#include <string.h>

#include "base/assert.h"

/* The column key_flags, in Redis' order. Its second byte is for the keys after the first. */
enum { RO = 1, RW = 2, OW = 4, RM = 8, ACCESS = 16, UPDATE = 32, INSERT = 64, DELETE = 128 };
#define THEN(flags) ((flags) << 8)
#define NOT_KEY     256u

static_assert((int)RESP_KEY_IS_READ == ACCESS && RESP_KEY_IS_WRITTEN == (UPDATE | INSERT | DELETE),
    "as in table.h");

#define RESP(symbol, name, group, arity, first, last, step, flags, needs, latency, executor,       \
    effect, key_flags, traits, ...)                                                                \
	static_assert(!((flags)&CMD_WRITE) == !(effect),                                           \
	    name ": a write must state its effect, and only a write");                             \
	static_assert(!(RESP_COMMAND_FLAGS(first, flags) & CMD_KEY) == !(key_flags),               \
	    name ": a command has key_flags if it has keys");                                      \
	static_assert(!((key_flags)&ACCESS) || !((key_flags)&DELETE) ||                            \
		((effect) & (RESP_POPS | RESP_MOVES)),                                             \
	    name ": a command that reads what it deletes is a pop or a move");                     \
	static_assert(!((effect)&RESP_POPS) || ((key_flags)&ACCESS), name ": a pop has ACCESS");   \
	static_assert(!((traits)&TRAIT_GATHERED) || !((key_flags) & (ACCESS | THEN(ACCESS))) ||    \
		(last) == 1 || (last) == 2,                                                        \
	    name ": a gathered command reads the values of at most two keys");
#include "proto/resp/tbl/commands.h"

const struct resp_row resp_rows[RESP_OP_END - OP_RESP_INVALID] = {
#define RESP(symbol, name, group, arity, first, last, step, flags, needs, latency, executor,       \
    effect, key_flags, traits, arguments, help)                                                    \
	{name, arguments, help, (flags) | RESP_COMMAND_FLAGS(first, flags), traits, key_flags,     \
	    effect, arity, last, first, step, RESP_GROUP_##group},
#include "proto/resp/tbl/commands.h"
};

unsigned
resp_key_flags(unsigned op, uint32_t key)
{
	const unsigned first = resp_row(op)->key_flags & 0xffu,
		       others = resp_row(op)->key_flags >> 8;

	if (resp_row(op)->flags & RESP_CHANNELS)
		return NOT_KEY;
	return key > 0 && others != 0 ? others : first;
}

const char *
resp_key_flag_name(unsigned flag)
{
	static const char *const names[RESP_KEY_FLAGS] = {
	    "RO", "RW", "OW", "RM", "access", "update", "insert", "delete", "not_key"};

	ASSERT(flag < RESP_KEY_FLAGS);
	return names[flag];
}

#define SLOTS 2048u

static_assert(RESP_OP_END < SLOTS / 2, "the index is at most half full");

/* An index with linear probing. It does not change after the start of the process. */
static struct slot {
	const char *word; /* NULL: the slot is empty */
	uint64_t tail;    /* see tail_of */
	uint16_t parent, op, len;
} slots[SLOTS];

static char
lower_of(char c)
{
	return (char)(c >= 'A' && c <= 'Z' ? c - 'A' + 'a' : c);
}

bool
resp_word_is(struct slice word, const char *lower)
{
	size_t i = 0;

	while (i < word.len && lower[i] != '\0' && lower_of(word.ptr[i]) == lower[i])
		i++;
	return i == word.len && lower[i] == '\0';
}

/* The last eight bytes of WORD, in lower case. */
static uint64_t
tail_of(struct slice word)
{
	const uint64_t ones = UINT64_C(0x0101010101010101);
	uint64_t tail = 0, low, capitals;

	for (size_t i = 0; i < word.len; i++)
		tail = tail << 8 | (unsigned char)word.ptr[i];
	/* lower_of for all bytes at once: each sum sets a byte's high bit from its letter on. */
	low = tail & 0x7f * ones;
	capitals = (low + (0x80 - 'A') * ones) & ~(low + (0x80 - 'Z' - 1) * ones) & ~tail;
	return tail | (capitals & 0x80 * ones) >> 2;
}

/* Returns the slot of WORD, or the empty slot where it belongs. */
static struct slot *
slot_of(unsigned parent, struct slice word)
{
	const uint64_t tail = tail_of(word);

	for (uint64_t hash = (tail + parent) * UINT64_C(0x9e3779b97f4a7c15) >> 53;; hash++) {
		struct slot *s = &slots[hash % SLOTS];

		if (s->word == NULL ||
		    (s->tail == tail && s->parent == parent && s->len == word.len &&
			(word.len <= sizeof(tail) || resp_word_is(word, s->word))))
			return s;
	}
}

unsigned
resp_find(unsigned parent, struct slice word)
{
	const struct slot *s = word.len <= RESP_WORD_MAX ? slot_of(parent, word) : NULL;

	return s != NULL && s->word != NULL ? s->op : RESP_OP_NONE;
}

static void
index_row(unsigned op, unsigned parent, const char *word)
{
	struct slot *s = slot_of(parent, slice_of_string(word));

	ASSERT(s->word == NULL && strlen(word) <= RESP_WORD_MAX);
	*s = (struct slot){word, tail_of(slice_of_string(word)), (uint16_t)parent, (uint16_t)op,
	    (uint16_t)strlen(word)};
}

static __attribute__((constructor)) void
index_rows(void)
{
	for (unsigned op = RESP_OP_FIRST; op < RESP_OP_END; op++)
		if (strchr(resp_row(op)->name, '|') == NULL)
			index_row(op, RESP_OP_NONE, resp_row(op)->name);
	for (unsigned op = RESP_OP_FIRST; op < RESP_OP_END; op++) {
		struct slice word = slice_of_string(resp_row(op)->name);
		const unsigned parent = resp_find(RESP_OP_NONE, slice_take_until(&word, '|'));

		ASSERT(parent == op ||
		    (parent != RESP_OP_NONE && (resp_row(parent)->flags & RESP_CONTAINER)));
		if (parent != op)
			index_row(op, parent, word.ptr);
	}
}

void
resp_add_name(unsigned op, const char *name)
{
	index_row(op, RESP_OP_NONE, name);
}
