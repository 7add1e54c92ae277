/* ringctl/parsers/item.h: an item on its way from any source to the target. */
#ifndef RINGCTL_PARSERS_ITEM_H
#define RINGCTL_PARSERS_ITEM_H

#include <stdint.h>

#include "base/key_name.h"
#include "base/monotonic.h"
#include "base/slice.h"

#define IMPORT_KEY_MAX   250u       /* but KEY_BYTES_MAX from Redis */
#define IMPORT_VALUE_MAX (1u << 30) /* the highest -I of any server */

struct import_item {
	struct slice key, value;
	uint32_t flags;
	uint64_t expires_ms; /* Unix time on this machine's clock; 0: never */
	bool has_ttl;        /* a file has given the expiry relative to the time of reading */

	/* A Redis key is encoded for DATABASE, and keeps the milliseconds of its expiry. */
	bool is_redis;
	uint32_t database;
	bool is_structure; /* as in struct writer_item */
};

enum skip {
#define SKIP(symbol, ...) SKIP_##symbol,
#include "ringctl/tbl/skips.h"
#undef SKIP
	SKIP_COUNT,
	SKIP_NONE = SKIP_COUNT,
};

/* A key as the source has listed it. */
struct listed_key {
	struct slice key;
	/* From memcached's dump, and otherwise 0. EXPIRES is Unix time on the source's clock. */
	uint64_t cas, expires;
};

#endif
