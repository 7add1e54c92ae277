/* server/settings/notify_flags.h: the value of notify-keyspace-events, with the letters of Redis. */
#ifndef SERVER_SETTINGS_NOTIFY_FLAGS_H
#define SERVER_SETTINGS_NOTIFY_FLAGS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"

/* The letter of each bit, from the lowest. The bits travel between nodes. */
#define NOTIFY_LETTERS "g$lshzxetdnKEm"

enum notify_flag {
	NOTIFY_CLASS_NONE = 0,
	NOTIFY_CLASS_GENERIC = 1 << 0,
	NOTIFY_CLASS_STRING = 1 << 1,
	NOTIFY_CLASS_LIST = 1 << 2,
	NOTIFY_CLASS_SET = 1 << 3,
	NOTIFY_CLASS_HASH = 1 << 4,
	NOTIFY_CLASS_ZSET = 1 << 5,
	NOTIFY_CLASS_EXPIRED = 1 << 6,
	NOTIFY_CLASS_EVICTED = 1 << 7,
	NOTIFY_CLASS_STREAM = 1 << 8,
	NOTIFY_CLASS_NEW = 1 << 10,
	NOTIFY_KEYSPACE = 1 << 11,
	NOTIFY_KEYEVENT = 1 << 12,
	NOTIFY_CLASS_MISS = 1 << 13,

	NOTIFY_CLASS_ALL = NOTIFY_CLASS_NEW - 1, /* the letter A */
};

#define NOTIFY_TEXT_MAX sizeof(NOTIFY_LETTERS)

/* False if TEXT has a letter that is no flag. */
bool notify_flags_parse(struct slice text, uint32_t *flags);

/* Returns the flags of --notify-keyspace-events. */
struct settings;
uint32_t notify_flags_of(const struct settings *s);

/* Writes FLAGS and a terminator into OUT, in the order of Redis' CONFIG GET. */
struct slice notify_flags_text(uint32_t flags, char out[NOTIFY_TEXT_MAX]);

#endif
