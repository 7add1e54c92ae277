/* server/resp/script/reach.c: source_keeps_to_keys and source_order.
 *
 * Each redis.call must name its command, and have a *declared key* wherever the command has a key:
 * KEYS[...], unpack(KEYS), or a name that is never bound to anything else. KEYS must not change.
 */
#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "proto/resp/keys.h"
#include "server/resp/script/source.h"

/* A script that is longer, or takes more comparisons, is not evidently anything. */
#define TOKENS_MAX 4096u
#define LOOKS_MAX  200000u

struct tokens {
	size_t count, looks;
	struct slice list[TOKENS_MAX];
};

/* Empty beyond either end, and once the work is too much. */
static struct slice
at(struct tokens *t, size_t i)
{
	return ++t->looks < LOOKS_MAX && i < t->count ? t->list[i] : SLICE_LITERAL("");
}

static bool
is(struct tokens *t, size_t i, const char *text)
{
	return slice_equal(at(t, i), slice_of_string(text));
}

static bool
is_one_of(struct tokens *t, size_t i, const char *signs)
{
	const struct slice token = at(t, i);

	return token.len == 1 && strchr(signs, token.ptr[0]) != NULL;
}

static bool
is_name(struct tokens *t, size_t i)
{
	const struct slice token = at(t, i);

	return token.len > 0 && (isalpha((unsigned char)token.ptr[0]) || token.ptr[0] == '_');
}

/* The token after I, or after the brackets that I opens. */
static size_t
skip(struct tokens *t, size_t i)
{
	int depth = 0;

	do {
		depth += is_one_of(t, i, "([{") - is_one_of(t, i, ")]}");
	} while (at(t, ++i).len > 0 && depth > 0);
	return i;
}

static bool
ends_expression(struct tokens *t, size_t i)
{
	return is_one_of(t, i, ",;)") || (is_name(t, i) && !is(t, i, "or") && !is(t, i, "and"));
}

static bool
is_element(struct tokens *t, size_t i)
{
	return is(t, i, "KEYS") && is(t, i + 1, "[") && ends_expression(t, skip(t, i + 1));
}

static bool
is_call_on_keys(struct tokens *t, size_t i, const char *function)
{
	return is(t, i, function) && is(t, i + 1, "(") && is(t, i + 2, "KEYS") &&
	    is_one_of(t, i + 3, ",)") && ends_expression(t, skip(t, i + 1));
}

static bool
walks_keys(struct tokens *t, size_t i)
{
	return is_call_on_keys(t, i, "ipairs") || is_call_on_keys(t, i, "pairs");
}

static bool
opens_parameters(struct tokens *t, size_t i)
{
	while (is_one_of(t, i - 2, ".:"))
		i -= 2;
	return is(t, i - 1, "function") || is(t, i - 2, "function");
}

/* Whether the variable that ends before I is assigned to, alone or with others. */
static bool
is_assigned(struct tokens *t, size_t i)
{
	while (is_one_of(t, i, "[,."))
		if (is(t, i, "["))
			i = skip(t, i);
		else if (is_name(t, i + 1))
			i += 2;
		else
			return false;
	return is(t, i, "=");
}

/* Whether the name at I may get a value there that is not a declared key. */
static bool
is_bound_otherwise(struct tokens *t, size_t i)
{
	size_t place = 0, first = i, next = i + 1;

	for (; is(t, first - 1, ",") && is_name(t, first - 2); first -= 2)
		place++;
	while (is(t, next, ",") && is_name(t, next + 1))
		next += 2;
	if (is(t, first - 1, "("))
		return opens_parameters(t, first - 1);
	if (is(t, next, "in"))
		return place != 1 || !walks_keys(t, next + 1);
	if (!is(t, next++, "="))
		return false;
	for (; place > 0; place--) {
		next = is_one_of(t, next + 1, "([") ? skip(t, next + 1) : next + 1;
		if (!is(t, next++, ","))
			return true;
	}
	return !is_element(t, next);
}

static bool
is_declared_key(struct tokens *t, size_t i)
{
	const struct slice name = at(t, i);

	if (!is_name(t, i) || !is_one_of(t, i + 1, ",)"))
		return is_element(t, i) || is_call_on_keys(t, i, "unpack");
	for (size_t j = 0; at(t, j).len > 0; j++)
		if (slice_equal(t->list[j], name) && is_bound_otherwise(t, j))
			return false;
	return true;
}

static unsigned
op_named(struct slice token)
{
	if (token.len <= 2 || (token.ptr[0] != '"' && token.ptr[0] != '\''))
		return RESP_OP_NONE;
	return resp_find(RESP_OP_NONE, slice_of(token.ptr + 1, token.len - 2));
}

/* The row of the command that the string at I names, or NULL if its keys are hard to find. */
static const struct resp_row *
row_at(struct tokens *t, size_t i)
{
	const unsigned op = is_one_of(t, i + 1, ",)") ? op_named(at(t, i)) : RESP_OP_NONE;

	if (op == RESP_OP_NONE || op == OP_RESP_SELECT || op == OP_RESP_MOVE ||
	    op == OP_RESP_COPY || op == OP_RESP_SORT_RO || (resp_row(op)->flags & RESP_CONTAINER) ||
	    resp_row_is_movable(resp_row(op)))
		return NULL;
	return resp_row(op);
}

/* I is the first argument of redis.call. For MSET, a last value could expand to further keys. */
static bool
has_declared_keys(struct tokens *t, size_t i)
{
	const struct resp_row *row = row_at(t, i++);

	if (row == NULL || !(row->flags & CMD_KEY))
		return row != NULL;
	for (int n = 1; is(t, i++, ","); n++) {
		if (row->last > 0 && n > row->last)
			return true;
		if (n < row->first || (n - row->first) % row->step != 0) {
			if (is(t, i + 1, "(") || is(t, i, "..."))
				return false;
		} else if (!is_declared_key(t, i)) {
			return false;
		}
		while (at(t, i).len > 0 && !is_one_of(t, i, ",)"))
			i = skip(t, i);
	}
	return true;
}

static bool
is_harmless(struct tokens *t, size_t i)
{
	if (is(t, i, "KEYS") && is(t, i + 1, "["))
		return !is_assigned(t, skip(t, i + 1));
	if (is(t, i, "KEYS"))
		return is(t, i - 1, "#") || walks_keys(t, i - 2) ||
		    is_call_on_keys(t, i - 2, "unpack");
	if (!is(t, i, "redis") && !is(t, i, "server"))
		return !is(t, i, "_G") && !is(t, i, "load") && !is(t, i, "loadstring");
	if (is(t, i + 2, "call") || is(t, i + 2, "pcall"))
		return is(t, i + 3, "(") && has_declared_keys(t, i + 4);
	return is(t, i + 1, ".");
}

/* Makes a library read like a script: a first parameter `keys` is KEYS, and is not a use of it. */
static void
rename_keys(struct tokens *t)
{
	for (size_t i = 0; i < t->count; i++)
		if (is(t, i, "keys") || is(t, i, "KEYS"))
			t->list[i] = is(t, i - 1, "(") && opens_parameters(t, i - 1)
			    ? SLICE_LITERAL("_")
			    : SLICE_LITERAL("KEYS");
}

static bool
keeps_to_keys(struct slice text, bool is_library)
{
	struct tokens *t = malloc(sizeof(*t));
	bool keeps = true;

	if (t == NULL)
		return false;
	t->count = t->looks = 0;
	while (t->count < TOKENS_MAX && (t->list[t->count] = source_take_token(&text)).len > 0)
		t->count++;
	if (is_library)
		rename_keys(t);
	for (size_t i = 0; keeps && i < t->count; i++)
		keeps = is_harmless(t, i);
	keeps = keeps && t->count < TOKENS_MAX && t->looks < LOOKS_MAX;
	free(t);
	return keeps;
}

bool
source_keeps_to_keys(struct slice text)
{
	return keeps_to_keys(text, false);
}

bool
source_library_keeps_to_keys(struct slice text)
{
	return keeps_to_keys(text, true);
}

enum script_order
source_order(struct slice text)
{
	enum script_order order = SCRIPT_UNORDERED;
	struct slice token, before = SLICE_LITERAL("");

	for (; (token = source_take_token(&text)).len > 0; before = token) {
		const unsigned op = slice_is(before, "(") ? op_named(token) : RESP_OP_NONE;

		if (op == RESP_OP_NONE || op == OP_RESP_TIME)
			continue;
		if (!(resp_row(op)->flags & CMD_KEY))
			return SCRIPT_ALONE;
		if ((resp_row(op)->flags & (RESP_ORDERED | RESP_PROGRAM)) || op == OP_RESP_RENAME ||
		    op == OP_RESP_RENAMENX)
			order = SCRIPT_ORDERED;
	}
	return order;
}
