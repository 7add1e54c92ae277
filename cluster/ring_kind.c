/* cluster/ring_kind.c: the texts of kinds and statuses, from their tables. */
#include "base/assert.h"
#include "cluster/ring.h"

#define TAGS_SUFFIX "+hash-tags"
#define SINGLE      "single"

static const char *const names[][2] = {
#define RING_KIND(symbol, name, points, text) [RING_##symbol] = {name, name TAGS_SUFFIX},
#include "cluster/tbl/ring_kinds.h"
#undef RING_KIND
};

static const char *const statuses[] = {
#define RING_STATUS(symbol, text) [RING_##symbol] = text,
#include "cluster/tbl/ring_statuses.h"
#undef RING_STATUS
};

const char *
ring_kind_name(enum ring_kind kind)
{
	const enum ring_kind base = ring_kind_base(kind);

	if (ring_kind_is_single(kind))
		return SINGLE;
	ASSERT(base < RING_KINDS);
	return names[base][base != RING_SLOTS && (kind & RING_HASH_TAGS)];
}

bool
ring_kind_find(struct slice name, enum ring_kind *kind)
{
	if (slice_is(name, SINGLE)) {
		*kind = RING_SINGLE | RING_HASH_TAGS;
		return true;
	}
	for (enum ring_kind k = 0; k < RING_KINDS; k++) {
		const bool has_tags = slice_is(name, names[k][1]);

		if (has_tags || slice_is(name, names[k][0])) {
			*kind = has_tags || k == RING_SLOTS ? k | RING_HASH_TAGS : k;
			return true;
		}
	}
	return false;
}

const char *
ring_status_text(enum ring_status status)
{
	ASSERT(status < sizeof(statuses) / sizeof(statuses[0]));
	return statuses[status];
}
