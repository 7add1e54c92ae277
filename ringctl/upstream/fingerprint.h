/* ringctl/upstream/fingerprint.h: what is compared of an item, in a few bytes. Pure: any thread.
 *
 * The digests depend on the content, and not on an encoding or on the order of a hash table. Of a
 * stream they leave out what a replica or an older format does not keep: the times of consumers and
 * deliveries, consumers without pending entries, and the counts for a group's lag. They are XXH3, so
 * they notice accidents only.
 */
#ifndef RINGCTL_UPSTREAM_FINGERPRINT_H
#define RINGCTL_UPSTREAM_FINGERPRINT_H

#include "ringctl/parsers/item.h"

enum fingerprint_type {
	FINGERPRINT_ABSENT,
	FINGERPRINT_UNREADABLE,
	FINGERPRINT_STRING,
	FINGERPRINT_LIBRARY,
	FINGERPRINT_HASH, /* this and the following are in the order of enum rdb_family */
	FINGERPRINT_SET,
	FINGERPRINT_LIST,
	FINGERPRINT_ZSET,
	FINGERPRINT_STREAM,
};

/* All zero is an absent key. */
struct fingerprint {
	uint64_t value;      /* a digest */
	uint64_t expires_ms; /* Unix time; 0: never */
	uint32_t size;       /* bytes of the value, in whatever encoding */
	uint32_t flags;
	uint8_t type;
	bool has_flags;       /* false for an item of Redis */
	bool expiry_is_limit; /* EXPIRES_MS is only the latest possible time */

	/* 0 for a string. */
	uint64_t members;
	uint64_t details;    /* a digest of the deadlines of a hash, or of the groups of a stream */
	uint64_t lasting;    /* a digest of the fields that do not expire within an hour */
	uint64_t deliveries; /* a digest of the delivery counts, which are no difference */
	uint64_t first_deadline_ms, last_deadline_ms;
};

/* The bytes of F that can differ from 0. */
static inline size_t
fingerprint_bytes(const struct fingerprint *f)
{
	return f->type >= FINGERPRINT_HASH ? sizeof(*f) : offsetof(struct fingerprint, members);
}

/* Fields that expire by CUTOFF_MS count as absent. Returns the bytes of the largest element. */
size_t fingerprint_init(struct fingerprint *f, const struct import_item *item, uint64_t cutoff_ms);

enum difference {
#define DIFFERENCE(symbol, name, text) DIFFERENCE_##symbol,
#include "ringctl/tbl/differences.h"
#undef DIFFERENCE
	DIFFERENCE_COUNT,
	DIFFERENCE_NONE = DIFFERENCE_COUNT,
};

struct tolerance {
	uint64_t expiry_ms;  /* by which two expiry times may differ */
	uint64_t max_ttl_ms; /* the --max-ttl of the import; 0: none */
};

/* Both were read by NOW_MS. What may have expired by then is no difference. */
enum difference fingerprint_compare(const struct fingerprint *source,
    const struct fingerprint *cluster, const struct tolerance *tolerance, uint64_t now_ms);

/* The same for two items that are present, without their expiry. */
enum difference fingerprint_compare_content(
    const struct fingerprint *source, const struct fingerprint *cluster, uint64_t now_ms);

/* Writes for people what F has where the difference is KIND, and returns TEXT. */
#define FINGERPRINT_TEXT_MAX 64u
const char *fingerprint_describe(char text[FINGERPRINT_TEXT_MAX], const struct fingerprint *f,
    enum difference kind, uint64_t now_ms);

#endif
