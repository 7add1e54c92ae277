/* ringctl/parsers/memcached_reply.h: parses the lines that memcached sends during an import.
 *
 * The formats are those of memcached's doc/protocol.txt. Each LINE comes without its line end.
 * Pure: any thread.
 */
#ifndef RINGCTL_PARSERS_MEMCACHED_REPLY_H
#define RINGCTL_PARSERS_MEMCACHED_REPLY_H

#include "ringctl/parsers/item.h"

enum dump_line {
	DUMP_KEY,
	DUMP_OK,       /* precedes the keys since 1.6.43 */
	DUMP_END,      /* also the reply of an empty server to "metadump all" */
	DUMP_BUSY,     /* the crawler is running, or the hash table is growing: ask again */
	DUMP_NO_HASH,  /* before 1.6.9, there is only "metadump all" */
	DUMP_DISABLED, /* by -X or -o no_lru_crawler */
	DUMP_INVALID,
};

/* Classifies a line of the reply to `lru_crawler metadump`. For DUMP_KEY, fills in KEY, whose
 * bytes are decoded into BUFFER. */
enum dump_line dump_line_parse(
    struct slice line, char buffer[IMPORT_KEY_MAX], struct listed_key *key);

enum value_line { VALUE_HIT, VALUE_MISS, VALUE_REFUSED, VALUE_INVALID };

/* The line before a value. */
struct value_head {
	bool has_value;
	uint32_t size; /* at most IMPORT_VALUE_MAX */
	uint32_t flags;
	uint64_t cas;     /* 0 if the server runs with -C */
	int64_t ttl;      /* mg only: seconds; -1: none */
	struct slice key; /* gets only */
	bool stale;       /* X: the item has been invalidated */
	bool won;         /* W: the server expects this client to refill the item */
	bool taken;       /* Z: another client is refilling it */
};

/* Parse the first line of the reply to `mg KEY f t c`, with or without v, and to `gets KEY`. */
enum value_line meta_head_parse(struct slice line, struct value_head *head);
enum value_line classic_head_parse(struct slice line, struct value_head *head);

/* Whether VERSION, as in "1.5.22", is a release that cannot list its keys completely: the dump has
 * had its END line since 1.5.4. */
bool version_lacks_dump(struct slice version);

#endif
