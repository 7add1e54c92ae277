/* ringctl/import/json_item.h: one line of a JSON Lines file, as doc/import.md describes it.
 *
 *	{"key": "user:1", "value": "Ada", "flags": 0, "ttl": 3600}
 *
 * Any thread; each struct json_item belongs to one.
 */
#ifndef RINGCTL_IMPORT_JSON_ITEM_H
#define RINGCTL_IMPORT_JSON_ITEM_H

#include <jansson.h>

#include "ringctl/import/item.h"

#define JSON_ITEM_ERROR_MAX 512u

struct json_item {
	struct import_item item;         /* valid until json_item_fini */
	char error[JSON_ITEM_ERROR_MAX]; /* may quote the line: not safe for a terminal */
	json_t *object;
	char *key_bytes, *value_bytes; /* the memory of a decoded key or value, or NULL */
};

/* Parses LINE, which is shorter than 2 GiB. A TTL starts at NOW_MS. Returns false, with the cause
 * in J->error, if the line is invalid. J needs json_item_fini in either case. */
bool json_item_init(struct json_item *j, struct slice line, uint64_t now_ms);

void json_item_fini(struct json_item *j);

#endif
