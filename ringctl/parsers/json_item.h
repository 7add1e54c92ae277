/* ringctl/parsers/json_item.h: one line of a JSON Lines file, as doc/dev/formats.md describes it.
 *
 *	{"key": "user:1", "value": "Ada", "flags": 0, "ttl": 3600}
 *	{"key": "jobs", "db": 2, "type": "list", "value": ["a", "b"], "expires_ms": 1800000000000}
 *
 * json_value.h reads the value of a structure. Any thread; each struct json_item belongs to one.
 */
#ifndef RINGCTL_PARSERS_JSON_ITEM_H
#define RINGCTL_PARSERS_JSON_ITEM_H

#include <jansson.h>

#include "ringctl/parsers/item.h"

#define JSON_ITEM_ERROR_MAX 512u

#define JSON_UNIX_MS_MIN 1000000000000 /* September 2001: anything lower is no Unix time in ms */

enum json_kind {
	JSON_KIND_STRING,
	JSON_KIND_HASH,
	JSON_KIND_SET,
	JSON_KIND_LIST,
	JSON_KIND_ZSET,
	JSON_KIND_STREAM,
	JSON_KIND_LIBRARY, /* no key: the value is the code of a library of functions */
};

struct json_item {
	struct import_item item;         /* valid until json_item_fini */
	char error[JSON_ITEM_ERROR_MAX]; /* may quote the line: not safe for a terminal */
	enum json_kind kind;
	uint32_t part;                 /* from 1 */
	bool has_more;                 /* the next line has the next part */
	bool is_base64;                /* the strings in STRUCTURE are */
	json_t *structure, *deadlines; /* parts of OBJECT, or NULL */
	json_t *object;
	char *key_bytes, *value_bytes; /* the memory of a decoded key or value, or NULL */
};

/* Parses LINE, which is shorter than 2 GiB. A TTL starts at NOW_MS. Returns false, with the cause
 * in J->error, if the line is invalid. J needs json_item_fini in either case. */
bool json_item_init(struct json_item *j, struct slice line, uint64_t now_ms);

static inline struct slice
json_text(json_t *string)
{
	return slice_of(json_string_value(string), json_string_length(string));
}

/* Accepts 60, 60.0 and "60". Returns -1 for anything else, and for a negative number. */
int64_t json_whole_number(json_t *number);

/* Sets J->error, and returns false. */
bool json_item_refuse(struct json_item *j, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

void json_item_fini(struct json_item *j);

#endif
