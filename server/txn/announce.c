/* server/txn/announce.c: tells the journals which branches belong to one transaction, so that
 * `ringctl restore --until` takes all of them or none. */
#include "server/journal/announce.h"

#include <endian.h>
#include <xxhash.h>

#include "server/txn/impl.h"

/* Numbers are per worker, and begin again at a restart. */
static uint64_t
id_of(const struct txn *t)
{
	const struct worker *w = t->worker;
	const uint64_t origin[] = {w->cluster->cluster->node_id, w->id, t->times.begun};

	return XXH3_64bits_withSeed(origin, sizeof(origin), t->number);
}

static bool
takes_announcement(const struct part *p)
{
	return p->writes && p->holds && (p->is_here || part_link_version(p) >= FRAME_VERSION_0_5);
}

void
txn_announce(struct txn *t)
{
	uint64_t nodes = 0, words[2];
	const struct slice body = {(const char *)words, sizeof(words)};
	unsigned count = 0;

	for (const struct part *p = t->parts; p < t->parts + t->part_count; p++)
		if (takes_announcement(p)) {
			nodes |= announce_node_bit(p->node_id);
			count++;
		}
	if (count < 2)
		return;
	words[0] = htole64(id_of(t));
	words[1] = htole64(nodes);
	for (struct part *p = t->parts; p < t->parts + t->part_count; p++) {
		if (!takes_announcement(p))
			continue;
		if (p->is_here)
			(void)branch_announce(&p->branch, body);
		else
			part_tell(p, TXN_ANNOUNCES, body);
	}
}

bool
branch_announce(struct branch *b, struct slice body)
{
	uint64_t id, nodes;

	if (!slice_take_u64(&body, &id) || !slice_take_u64(&body, &nodes))
		return false;
	if (b->state == BRANCH_HOLDING && b->writes)
		journal_announce_branch(
		    b->worker->server->journal, &b->group, id, nodes, b->locked_at);
	return true;
}
