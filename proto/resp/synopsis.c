/* proto/resp/synopsis.c: see synopsis.h. */
#include "proto/resp/synopsis.h"

#include "base/assert.h"

static bool
opens(char c)
{
	return c == '[' || c == '<';
}

static struct slice
trim(struct slice s)
{
	while (s.len > 0 && s.ptr[0] == ' ')
		slice_advance(&s, 1);
	while (s.len > 0 && s.ptr[s.len - 1] == ' ')
		s.len--;
	return s;
}

/* Takes TEXT up to the first SEPARATOR outside brackets. */
static struct slice
take_part(struct slice *text, char separator)
{
	struct slice part = {text->ptr, 0};
	int depth = 0;

	for (; part.len < text->len && (depth > 0 || part.ptr[part.len] != separator); part.len++)
		depth += opens(part.ptr[part.len]) -
		    (part.ptr[part.len] == ']' || part.ptr[part.len] == '>');
	slice_advance(text, part.len < text->len ? part.len + 1 : part.len);
	*text = trim(*text);
	return trim(part);
}

static bool
is_token(struct slice word)
{
	return word.len > 0 && word.ptr[0] >= 'A' && word.ptr[0] <= 'Z';
}

static bool
take_suffix(struct slice *s, struct slice suffix)
{
	if (s->len < suffix.len ||
	    !slice_equal(slice_of(s->ptr + s->len - suffix.len, suffix.len), suffix))
		return false;
	*s = trim(slice_of(s->ptr, s->len - suffix.len));
	return true;
}

static struct slice
first_word(struct slice text)
{
	size_t len = 0;

	while (text.len > 0 && opens(text.ptr[0]))
		slice_advance(&text, 1);
	while (len < text.len && strchr(" |]>", text.ptr[len]) == NULL)
		len++;
	return slice_of(text.ptr, len);
}

/* Removes the brackets around all of TEXT, and a "..." at its end, and notes them in A. */
static struct slice
unwrap(struct slice text, struct synopsis_argument *a)
{
	for (;;) {
		struct slice rest;

		a->multiple |= take_suffix(&text, SLICE_LITERAL("..."));
		rest = text;
		if (text.len < 2 || !opens(text.ptr[0]) || take_part(&rest, ' ').len < text.len)
			return text;
		a->optional |= text.ptr[0] == '[';
		text = trim(slice_of(text.ptr + 1, text.len - 2));
	}
}

/* All of TEXT as one argument. */
static struct synopsis_argument
argument_of(struct slice text)
{
	struct synopsis_argument a = {.kind = SYNOPSIS_BLOCK};
	struct slice choices, rest, first, second;

	a.inner = choices = rest = unwrap(text, &a);
	a.name = first_word(a.inner);
	first = take_part(&rest, ' ');
	second = take_part(&rest, ' ');
	if (take_part(&choices, '|').len < a.inner.len) {
		a.kind = SYNOPSIS_ONE_OF;
	} else if (second.len == 0) {
		a.kind = is_token(first) ? SYNOPSIS_TOKEN : SYNOPSIS_VALUE;
		a.token = slice_of(first.ptr, is_token(first) ? first.len : 0);
	} else if (rest.len == 0 && is_token(first) && !is_token(second) && !opens(second.ptr[0])) {
		a.kind = SYNOPSIS_VALUE;
		a.token = first;
		a.name = second;
	}
	return a;
}

/* "a b [a b ...]" is one argument that repeats. Returns how many of the N PARTS before PART, whose
 * argument is A, it takes in. */
static unsigned
repeated_parts(
    const struct slice *parts, unsigned n, struct slice part, const struct synopsis_argument *a)
{
	for (unsigned i = 0; i < n && a->optional && a->multiple; i++)
		if (slice_equal(
			trim(slice_of(parts[i].ptr, (size_t)(part.ptr - parts[i].ptr))), a->inner))
			return n - i;
	return 0;
}

unsigned
synopsis_read(struct slice text, struct synopsis_argument out[SYNOPSIS_MAX])
{
	struct slice parts[SYNOPSIS_MAX];
	unsigned n = 0;

	for (text = trim(text); text.len > 0 && n < SYNOPSIS_MAX;) {
		const struct slice part = take_part(&text, ' ');
		struct synopsis_argument a = argument_of(part);
		const unsigned taken = repeated_parts(parts, n, part, &a);

		if (n > 0 && slice_is(part, "...")) {
			out[n - 1].multiple = true;
			continue;
		}
		n -= taken;
		a.optional &= taken == 0;
		parts[n] = part;
		out[n++] = a;
	}
	return n;
}

unsigned
synopsis_children(
    const struct synopsis_argument *parent, struct synopsis_argument out[SYNOPSIS_MAX])
{
	struct slice text = parent->inner;
	unsigned n = 0;

	if (parent->kind == SYNOPSIS_BLOCK)
		return synopsis_read(text, out);
	while (parent->kind == SYNOPSIS_ONE_OF && text.len > 0 && n < SYNOPSIS_MAX)
		out[n++] = argument_of(take_part(&text, '|'));
	return n;
}
