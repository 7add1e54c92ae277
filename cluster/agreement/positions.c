/* cluster/agreement/positions.c: see positions.h. */
#include "cluster/agreement/positions.h"

#include <assert.h>
#include <endian.h>
#include <string.h>

/* ---------------------------------------------------------------- bytes */

size_t
positions_encode(const struct positions *p, char *bytes)
{
	const uint64_t head[] = {htole64(p->node), htole64(p->epoch), htole64(p->time),
	    htole64(p->version), htole64(p->window), htole64(p->waited), htole64(p->flags),
	    htole64(p->count)};
	char *end = mempcpy(bytes, head, sizeof(head));

	static_assert(sizeof(head) == POSITIONS_HEAD, "layout");
	for (unsigned i = 0; i < p->count; i++) {
		const struct position *e = &p->entries[i];
		const uint64_t entry[] = {htole64(e->node), htole64(e->served), htole64(e->version),
		    htole64(e->current | (uint64_t)e->level << 1 | (uint64_t)e->rank << 8)};

		static_assert(sizeof(entry) == POSITIONS_ENTRY, "layout");
		end = mempcpy(end, entry, sizeof(entry));
	}
	return (size_t)(end - bytes);
}

static bool
take_words(struct slice *rest, uint64_t *words, size_t size)
{
	if (rest->len < size)
		return false;
	memcpy(words, rest->ptr, size);
	slice_advance(rest, size);
	for (size_t i = 0; i < size / sizeof(words[0]); i++)
		words[i] = le64toh(words[i]);
	return true;
}

bool
positions_decode(struct positions *p, struct slice *rest)
{
	uint64_t head[POSITIONS_HEAD / sizeof(uint64_t)], entry[POSITIONS_ENTRY / sizeof(uint64_t)];

	if (!take_words(rest, head, sizeof(head)) ||
	    (head[2] | head[4] | head[5]) >= POSITIONS_TIME_MAX || head[7] > TOPOLOGY_NODES_MAX)
		return false;
	*p = (struct positions){.node = head[0],
	    .epoch = head[1],
	    .time = head[2],
	    .version = head[3],
	    .window = head[4],
	    .waited = head[5],
	    .flags = (unsigned)head[6]};
	while (p->count < head[7]) {
		if (!take_words(rest, entry, sizeof(entry)) || entry[1] >= POSITIONS_TIME_MAX)
			return false;
		p->entries[p->count++] = (struct position){entry[0], entry[1], entry[2],
		    entry[3] & 1, entry[3] >> 1 & 1, (uint8_t)(entry[3] >> 8)};
	}
	return true;
}

/* ---------------------------------------------------------------- entries */

static unsigned
index_of(const struct positions *p, uint64_t node)
{
	unsigned i = 0;

	while (i < p->count && p->entries[i].node != node)
		i++;
	return i;
}

struct position
positions_of(const struct positions *p, uint64_t node)
{
	const unsigned i = index_of(p, node);

	return i < p->count ? p->entries[i] : (struct position){0};
}

struct position *
positions_add(struct positions *p, uint64_t node)
{
	const unsigned i = index_of(p, node);

	if (i == TOPOLOGY_NODES_MAX)
		return NULL;
	if (i == p->count)
		p->entries[p->count++] = (struct position){.node = node};
	return &p->entries[i];
}

void
positions_merge(struct positions *known, const struct positions *p)
{
	if (p->epoch > known->epoch)
		known->epoch = p->epoch;
	for (unsigned i = 0; i < p->count; i++) {
		struct position *e = positions_add(known, p->entries[i].node);

		if (e != NULL && p->entries[i].served > e->served)
			e->served = p->entries[i].served;
	}
}

void
positions_learn(struct positions *own, const struct positions *p, uint64_t window)
{
	for (unsigned i = 0; i < own->count; i++) {
		struct position *e = &own->entries[i];

		e->current &= positions_of(p, e->node).served <= e->served + window;
	}
	positions_merge(own, p);
}

void
positions_check_levels(struct positions *log, uint64_t version)
{
	if ((log->flags & POSITIONS_CLEAN) || version <= log->version)
		return;
	for (unsigned i = 0; i < log->count; i++)
		log->entries[i].level = false;
}

/* ---------------------------------------------------------------- the rules */

bool
positions_are_outdated(const struct positions *log, const struct positions *known)
{
	return positions_of(known, log->node).served > log->time + log->window;
}

/* Whether the node of ENTRY still accepted writes more than a window after LOG last heard of it. */
static bool
went_on(const struct positions *log, const struct position *entry, const struct positions *known)
{
	return positions_of(known, entry->node).served > entry->served + log->window;
}

bool
positions_cover(const struct positions *log, uint64_t primary, const struct positions *known)
{
	const struct position entry = positions_of(log, primary);

	if (!entry.current || entry.served == 0 || went_on(log, &entry, known) ||
	    positions_are_outdated(log, known))
		return false;
	/* In an epoch that the log has missed whole, any node may have served the primary's keys. */
	for (unsigned i = 0; known->epoch - log->epoch > 1 && i < log->count; i++)
		if (went_on(log, &log->entries[i], known))
			return false;
	return true;
}

bool
positions_trail(const struct positions *replica, const struct positions *primary)
{
	const struct position seen = positions_of(replica, primary->node);

	return seen.version <= primary->version &&
	    positions_of(primary, primary->node).served > seen.served + POSITIONS_TRAIL;
}

static bool
is_ahead(const struct positions *replica, const struct positions *primary)
{
	return !(primary->flags & POSITIONS_CLEAN) &&
	    positions_of(replica, primary->node).version > primary->version;
}

bool
positions_lead(const struct positions *replica, const struct positions *primary)
{
	return is_ahead(replica, primary) &&
	    positions_of(replica, primary->node).served > primary->time + POSITIONS_LEAD;
}

bool
positions_outrank(const struct positions *replica, const struct positions *primary,
    const struct positions *known, bool exact)
{
	if (positions_lead(replica, primary))
		return true;
	if ((replica->flags & POSITIONS_PARTIAL) || !positions_cover(replica, primary->node, known))
		return false;
	return (is_ahead(replica, primary) && exact) ||
	    ((primary->flags & POSITIONS_PARTIAL) && !positions_trail(replica, primary));
}
