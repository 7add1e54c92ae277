/* cluster/usage/groups.c: see groups.h. */
#include "cluster/usage/groups.h"

#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "base/number.h"

/* A name leaves room for a star and the delimiter. */
#define LEAD_MAX (USAGE_NAME_MAX - 2)

/* An id with fewer keys than this names a record, not a kind of key. */
#define KIND_KEYS_MIN 10

/* ---------------------------------------------------------------- segments */

struct segment {
	struct slice body; /* without the delimiter */
	bool is_closed;    /* it has one */
};

static struct segment
take_segment(struct slice *text, char delimiter)
{
	const char *end = text->len > 0 ? memchr(text->ptr, delimiter, text->len) : NULL;
	const struct segment s = {
	    {text->ptr, end != NULL ? (size_t)(end - text->ptr) : text->len}, end != NULL};

	slice_advance(text, s.body.len + s.is_closed);
	return s;
}

static bool
matches(struct segment pattern, struct segment s)
{
	const bool has_star = pattern.body.len > 0 && pattern.body.ptr[pattern.body.len - 1] == '*';

	pattern.body.len -= has_star;
	if ((has_star || !pattern.is_closed) && s.body.len > pattern.body.len)
		s.body.len = pattern.body.len;
	return slice_equal(pattern.body, s.body) && (s.is_closed || !pattern.is_closed);
}

struct slice
usage_prefix_base(struct slice prefix, char delimiter)
{
	while (prefix.len > 0 && prefix.ptr[prefix.len - 1] != delimiter)
		prefix.len--;
	return prefix;
}

/* ---------------------------------------------------------------- names */

static bool
is_digit(char c)
{
	return c >= '0' && c <= '9';
}

static bool
is_letter(char c)
{
	return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (unsigned char)c >= 0x80;
}

/* Returns where the id in WORD begins: behind the letters of "user12", at the start of "fa83". */
static size_t
id_in_word(struct slice word)
{
	size_t letters = 0, digits = 0, hex = 0;

	while (letters < word.len && is_letter(word.ptr[letters]))
		letters++;
	for (size_t i = 0; i < word.len; i++) {
		digits += is_digit(word.ptr[i]);
		hex += number_hex_digit(word.ptr[i]) >= 0;
	}
	if (digits > 0 && (letters + digits < word.len || hex == word.len))
		return 0;
	return letters;
}

/* Returns how many bytes of BODY a name of WIDTH keeps. */
static size_t
lead_of(struct slice body, enum usage_width width)
{
	for (size_t at = 0, end = 0; width != USAGE_ALL; at = ++end) {
		size_t id;

		while (end < body.len && (is_letter(body.ptr[end]) || is_digit(body.ptr[end])))
			end++;
		id = at + id_in_word(slice_of(body.ptr + at, end - at));
		if (id < end || end == body.len)
			return id;
		if (width == USAGE_WORDS)
			return end + 1;
	}
	return 0;
}

/* Names S after its first LEAD bytes. With IS_CUT, S lacks its end. */
static struct usage_name
name_of(struct segment s, size_t lead, bool is_cut, char delimiter)
{
	struct usage_name name;

	name.len = (uint8_t)(lead < LEAD_MAX ? lead : LEAD_MAX);
	memcpy(name.text, s.body.ptr, name.len);
	if (name.len < s.body.len || is_cut)
		name.text[name.len++] = '*';
	if (s.is_closed)
		name.text[name.len++] = delimiter;
	return name;
}

bool
usage_name_of(struct key_parts key, struct slice prefix, char delimiter, struct usage_name *name)
{
	struct segment pattern, s;

	do {
		pattern = take_segment(&prefix, delimiter);
		s = take_segment(&key.head, delimiter);
		if (!matches(pattern, s))
			return false;
	} while (pattern.is_closed);
	/* The end of a key is shared by no other key, unless its id is left out. */
	*name = name_of(s, s.is_closed ? s.body.len : lead_of(s.body, USAGE_IDS),
	    !s.is_closed && key.tail_len > 0, delimiter);
	return true;
}

struct usage_name
usage_name_widen(struct slice name, enum usage_width width, char delimiter)
{
	const struct segment s = take_segment(&name, delimiter);

	return name_of(s, lead_of(s.body, width), width == USAGE_ALL, delimiter);
}

/* ---------------------------------------------------------------- tables */

bool
usage_groups_init(struct usage_groups *g, uint32_t capacity, uint64_t seed)
{
	uint32_t slots = 4;

	ASSERT(capacity < (1u << 24));
	while (slots < capacity + capacity / 2 + 2)
		slots *= 2;
	*g = (struct usage_groups){.capacity = capacity, .mask = slots - 1, .seed = seed};
	g->rows = malloc((capacity + 1) * sizeof(*g->rows)); /* one more for "*" */
	g->slots = calloc(slots, sizeof(*g->slots));
	return g->rows != NULL && g->slots != NULL;
}

void
usage_groups_fini(struct usage_groups *g)
{
	free(g->rows);
	free(g->slots);
	buffer_fini(&g->names);
	*g = (struct usage_groups){0};
}

/* A slot has the index of its row plus 1, or 0. */
static uint32_t *
slot_of(const struct usage_groups *g, struct slice name)
{
	uint32_t at = (uint32_t)XXH3_64bits_withSeed(name.ptr, name.len, g->seed) & g->mask;

	while (g->slots[at] != 0 &&
	    !slice_equal(usage_group_name(g, &g->rows[g->slots[at] - 1]), name))
		at = (at + 1) & g->mask;
	return &g->slots[at];
}

void
usage_groups_add(struct usage_groups *g, struct slice name, const struct usage_amount *amount)
{
	uint32_t *slot = slot_of(g, name);

	ASSERT(name.len <= USAGE_NAME_MAX);
	if (*slot == 0 && g->count >= g->capacity) {
		name = SLICE_LITERAL("*");
		slot = slot_of(g, name);
	}
	if (*slot == 0) {
		const uint32_t at = (uint32_t)g->names.len;

		buffer_append(&g->names, name);
		if (g->names.failed)
			return;
		ASSERT(g->count <= g->capacity);
		g->rows[g->count] =
		    (struct usage_group){.name_at = at, .name_len = (uint32_t)name.len};
		*slot = ++g->count;
	}
	usage_amount_add(&g->rows[*slot - 1].amount, amount);
}

static bool
keeps_name(const struct usage_amount *a, const struct usage_fold *how)
{
	if (how->width == USAGE_IDS && a->items < KIND_KEYS_MIN)
		return false;
	return a->items * how->parts > how->total.items || a->bytes * how->parts > how->total.bytes;
}

void
usage_groups_fold(const struct usage_groups *from, uint32_t row, const struct usage_fold *how,
    struct usage_groups *to)
{
	const struct usage_amount *amount = &from->rows[row].amount;
	struct slice name = usage_group_name(from, &from->rows[row]);
	struct usage_name wider;

	ASSERT(row < from->count && from != to);
	if (!keeps_name(amount, how)) {
		wider = usage_name_widen(name, how->width, how->delimiter);
		name = slice_of(wider.text, wider.len);
	}
	usage_groups_add(to, name, amount);
}
