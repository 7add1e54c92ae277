/* ringctl/skips.h: the keys that a command has left out, by reason (tbl/skips.h).
 *
 * The result has the count of each reason and its first names. --skipped=FILE gets all names, as
 * JSON Lines, and --strict turns a loss of data into a failure. Any thread may add keys.
 */
#ifndef RINGCTL_SKIPS_H
#define RINGCTL_SKIPS_H

#include <stdio.h>

#include "ringctl/parsers/item.h"
#include "ringctl/ringctl.h"

#define SHORTENED_TEXT                                                                             \
	"TTL above the target's limit of about 17 years; the key expires at that limit"
#define SHORTENED_STRICT "--strict: the target has shortened TTLs"

struct skips;

/* Creates the file of --skipped, and dies if that fails. O must outlive the result. */
struct skips *skips_new(const struct options *o);
void skips_free(struct skips **s);

/* Counts KEY of the Redis database DB; a key of memcached is in database 0. */
void skips_add(struct skips *s, enum skip why, unsigned db, struct slice key);

/* The same for a key as the store names it (base/key_name.h). A long key is shown by its head. */
void skips_add_name(struct skips *s, enum skip why, struct slice name);

/* Counts COUNT keys whose names are unknown. */
void skips_add_unnamed(struct skips *s, enum skip why, uint64_t count);

/* While FORGIVES is set, SKIP_NO_MEMORY counts as SKIP_DROPPED. */
void skips_forgive_memory(struct skips *s, bool forgives);

uint64_t skips_count(struct skips *s, enum skip why);

/* Adds "skipped" and "skipped_keys" to RESULT, after the last key. If *STATUS is STATUS_OK, it
 * becomes STATUS_REFUSED if --strict is violated or the file is incomplete. The message goes to
 * standard error, and to the array "errors" of RESULT if there is one. */
void skips_report(struct skips *s, json_t *result, enum status *status);

/* Prints what skips_report has added to RESULT. */
void skips_print(json_t *result);

/* Prints only the first names for WHY. */
void skips_print_names(json_t *result, enum skip why);

/* The file of --skipped or --differences. Without that option, FILE is NULL and nothing is written. */
struct key_list {
	FILE *file;
	int error; /* of the first write that failed */
};

/* Creates the file at PATH unless that is NULL, and dies with the name of OPTION if that fails. */
void key_list_init(struct key_list *l, const char *path, const char *option);
void key_list_add(struct key_list *l, json_t *line);

/* Returns 0 or an errno. It may be called again. */
int key_list_fini(struct key_list *l);

/* Adds "db" and "key" to OBJECT, or "key_base64" if KEY is not UTF-8. */
void skips_describe_key(json_t *object, unsigned db, struct slice key);

/* Returns KEY for people, such as "user:1 (db 3)", as a new JSON string. A long key is cut. */
json_t *skips_key_text(unsigned db, struct slice key);

/* The same for a key as the store names it. */
json_t *skips_name_text(struct slice name);

#endif
