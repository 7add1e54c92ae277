/* ringctl/commands/contents.c: see contents.h. */
#include "ringctl/commands/contents.h"

#include <stdio.h>

#include "ringctl/key_text.h"

#define SHOWN      1000u /* elements */
#define SHOWN_TEXT "1000"
#define LAST_SHOWN "999"

static const struct type {
	const char *name, *noun, *count;
	size_t width;        /* replies for one element */
	const char *read[5]; /* the command, and what follows the key; empty = a cursor */
} types[] = {
    {"hash", "field", "HLEN", 2, {"HSCAN"}},
    {"set", "member", "SCARD", 1, {"SSCAN"}},
    {"list", "element", "LLEN", 1, {"LRANGE", "0", LAST_SHOWN}},
    {"zset", "member", "ZCARD", 2, {"ZRANGE", "0", LAST_SHOWN, "WITHSCORES"}},
    {"stream", "message", "XLEN", 1, {"XRANGE", "-", "+", "COUNT", SHOWN_TEXT}},
};

static const struct type *
find_type(struct slice name)
{
	for (size_t i = 0; i < sizeof(types) / sizeof(types[0]); i++)
		if (slice_is(name, types[i].name))
			return &types[i];
	return NULL;
}

static json_t *
scan(struct resp_client *c, const struct type *t, const char *key)
{
	json_t *all = allocated(json_array());
	char cursor[32] = "0";

	do {
		json_t *page = resp_client_require(
		    c, RESP_WORDS(t->read[0], key, cursor, "COUNT", SHOWN_TEXT));
		const char *next = json_string_value(json_array_get(page, 0));

		(void)snprintf(cursor, sizeof(cursor), "%s", next != NULL ? next : "0");
		(void)json_array_extend(all, json_array_get(page, 1));
		json_decref(page);
	} while (strcmp(cursor, "0") != 0 && json_array_size(all) < SHOWN * t->width);
	return all;
}

/* Appends REPLY to the words of ROW. A message of a stream is its ID and an array. */
static void
add_words(json_t *row, json_t *reply)
{
	json_t *fields = json_array_get(reply, 1);

	(void)json_array_append_new(
	    row, json_of(resp_bytes(fields != NULL ? json_array_get(reply, 0) : reply)));
	for (size_t i = 0; i < json_array_size(fields); i++)
		(void)json_array_append_new(row, json_of(resp_bytes(json_array_get(fields, i))));
}

static json_t *
read_rows(struct resp_client *c, const struct type *t, const char *key)
{
	json_t *rows = allocated(json_array());
	json_t *all = t->read[1] == NULL
	    ? scan(c, t, key)
	    : resp_client_require(
		  c, RESP_WORDS(t->read[0], key, t->read[1], t->read[2], t->read[3], t->read[4]));

	for (size_t i = 0; i < json_array_size(all) && i < SHOWN * t->width; i += t->width) {
		json_t *row = allocated(json_array());

		for (size_t j = 0; j < t->width; j++)
			add_words(row, json_array_get(all, i + j));
		(void)json_array_append_new(rows, row);
	}
	json_decref(all);
	return rows;
}

json_t *
contents_read(struct resp_client *c, const char *key)
{
	json_t *name = resp_client_ask(c, RESP_WORDS("TYPE", key));
	const struct type *t = find_type(resp_bytes(name));
	json_t *length, *ttl;

	json_decref(name);
	if (t == NULL)
		return NULL;
	length = resp_client_require(c, RESP_WORDS(t->count, key));
	ttl = resp_client_require(c, RESP_WORDS("TTL", key));
	return json_pack("{s:o, s:b, s:s, s:o, s:o, s:o}", "key", json_of(slice_of_string(key)),
	    "found", 1, "type", t->name, "length", length, "ttl", ttl, "elements",
	    read_rows(c, t, key));
}

void
contents_print(json_t *result)
{
	const struct type *t = find_type(slice_of_string(string_in(result, "type")));
	json_t *rows = json_object_get(result, "elements");
	const long long length = number_in(result, "length");

	(void)printf("%s with %lld %s%s", t->name, length, t->noun, length == 1 ? "" : "s");
	if (number_in(result, "ttl") >= 0)
		(void)printf(", expires in %lld s", number_in(result, "ttl"));
	if (length > SHOWN)
		(void)printf("; showing %u", SHOWN);
	(void)putchar('\n');
	for (size_t i = 0; i < json_array_size(rows); i++) {
		json_t *row = json_array_get(rows, i);

		for (size_t j = 0; j < json_array_size(row); j++) {
			json_t *word = printable_text(resp_bytes(json_array_get(row, j)));

			(void)printf("%s%c", json_string_value(word),
			    j + 1 < json_array_size(row) ? ' ' : '\n');
			json_decref(word);
		}
	}
}
