/* server/settings/redis_tuning.h: the directives that tune what Ringcache lacks, such as hz. Their
 * values are checked and remembered, because tools read back what they have set. All functions are
 * pure. */
#ifndef SERVER_SETTINGS_REDIS_TUNING_H
#define SERVER_SETTINGS_REDIS_TUNING_H

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"

#define TUNING_VALUE_SIZE 128u

enum {
	TUNING_COUNT = 0
#define TUNING(...) +1 /* NOLINT(bugprone-macro-parentheses) */
#include "server/settings/tbl/redis_tuning.h"
};

enum redis_tuning_kind {
	TUNING_BOOL,
	TUNING_NUMBER,
	TUNING_SIZE,
	TUNING_SHARE, /* a size or a percentage */
	TUNING_CHOICE,
	TUNING_TEXT,
	TUNING_SECRET, /* is not remembered */

	/* These have several words. */
	TUNING_CHOICES,
	TUNING_NUMBERS,
	TUNING_SAVE,
	TUNING_LIMITS,
};

struct redis_tuning_row {
	const char *name, *alias;
	const char *initial; /* Redis' default. NULL: CONFIG GET has a value of this server */
	const char *choices; /* separated by spaces */
	int64_t least, most; /* a MOST of 0 is no limit */
	enum redis_tuning_kind kind;
	bool is_fixed; /* Redis accepts it only at its start */
	bool acts;     /* CONFIG SET gives it an effect, which a file does not */
};

struct redis_tuning_value {
	bool is_set;
	char text[TUNING_VALUE_SIZE]; /* printable ASCII, as CONFIG GET shows it */
};

/* By row. A zeroed table has no values. */
struct redis_tuning {
	struct redis_tuning_value values[TUNING_COUNT];
};

const struct redis_tuning_row *redis_tuning_row(unsigned id);

/* Returns the row with this name or alias, in any case; or TUNING_COUNT. */
unsigned redis_tuning_find(struct slice name);

/* Sets VALUE to TEXT. Classes of limits that TEXT omits stay. Returns false, and changes nothing,
 * with Redis' reason in WHY (SETTINGS_ERROR_MAX bytes). */
bool redis_tuning_parse(
    unsigned id, struct slice text, struct redis_tuning_value *value, char *why);

/* Convert between a value and one word, for the record of the cluster-wide settings. */
void redis_tuning_to_word(const struct redis_tuning_value *value, char word[TUNING_VALUE_SIZE]);
bool redis_tuning_from_word(unsigned id, const char *word, struct redis_tuning_value *value);

/* client-output-buffer-limit. */
enum { LIMITS_NORMAL, LIMITS_REPLICA, LIMITS_PUBSUB, LIMITS_CLASSES };

struct redis_limits {
	struct {
		uint64_t hard, soft, seconds;
		bool is_set;
	} classes[LIMITS_CLASSES];
};

/* Sets the classes that TEXT has. Returns Redis' reason to refuse TEXT, or NULL. */
const char *redis_limits_parse(struct redis_limits *limits, struct slice text);

/* False if the text does not fit. */
bool redis_limits_print(const struct redis_limits *limits, char text[TUNING_VALUE_SIZE]);

/* Reads a number of bytes, with b, k, kb, m, mb, g or gb in any case: 1k is 1000, and 1kb 1024. */
bool redis_size_parse(struct slice text, uint64_t *bytes);

#endif
