/* bench/pattern.c: see pattern.h. */
#include "bench/pattern.h"

#include <string.h>

#include "base/number.h"
#include "bench/random.h"

/* The most that one byte of the text can add: a word, with its head and that of its command. */
#define FRAMING_MAX (2 * (NUMBER_U64_MAX_LEN + 3) + 3)

/* Returns an empty slice at the end of COMMAND. */
static struct slice
take_word(struct slice *command)
{
	struct slice word = *command;

	while (command->len > 0 && (word = slice_take_until(command, ' ')).len == 0)
		continue;
	return word;
}

static unsigned
count_words(struct slice command)
{
	unsigned count = 0;

	while (take_word(&command).len > 0)
		count++;
	return count;
}

bool
pattern_parse(struct pattern *t, const char *text)
{
	*t = (struct pattern){.text = slice_of_string(text)};
	for (const char *p = strchr(text, '%'); p != NULL; p = strchr(p + 1, '%')) {
		if (p[1] != 'k' && p[1] != 'v' && p[1] != 'd')
			return false;
		t->keys += p[1] == 'k';
		t->values += p[1] == 'v';
	}
	for (struct slice rest = t->text; rest.len > 0; t->commands++)
		if (count_words(slice_take_until(&rest, ';')) == 0)
			return false;
	return t->keys > 0;
}

size_t
pattern_bound(const struct pattern *t, const struct op *op)
{
	return t->text.len * FRAMING_MAX + (size_t)t->keys * op->key_size +
	    (size_t)t->values * op->value_size;
}

static char *
put_head(char *p, char type, uint64_t count)
{
	*p++ = type;
	return mempcpy(number_format_u64(p, count), "\r\n", 2);
}

static size_t
expanded_size(struct slice word, const struct op *op)
{
	size_t size = 0;

	for (size_t i = 0; i < word.len; i++) {
		const int mark = word.ptr[i] == '%' ? word.ptr[++i] : 0;

		size += mark == 'k' ? op->key_size : mark == 'v' ? op->value_size : 1;
	}
	return size;
}

static char *
put_word(const struct content *c, char *p, struct slice word, const struct op *op, uint64_t *chance)
{
	p = put_head(p, '$', expanded_size(word, op));
	for (size_t i = 0; i < word.len; i++) {
		const int mark = word.ptr[i] == '%' ? word.ptr[++i] : 0;

		if (mark == 'k')
			p = content_key(p, op->key, op->key_size);
		else if (mark == 'v')
			p = content_value(c, p, op->key, op->version, op->value_size);
		else if (mark == 'd')
			*p++ = (char)('0' + random_mix(++*chance) % 10);
		else
			*p++ = word.ptr[i];
	}
	return mempcpy(p, "\r\n", 2);
}

char *
pattern_encode(const struct pattern *t, const struct content *c, char *p, const struct op *op)
{
	uint64_t chance = random_mix(random_mix(op->key) + op->version);

	for (struct slice rest = t->text; rest.len > 0;) {
		struct slice command = slice_take_until(&rest, ';');
		unsigned words = count_words(command);

		for (p = put_head(p, '*', words); words > 0; words--)
			p = put_word(c, p, take_word(&command), op, &chance);
	}
	return p;
}
