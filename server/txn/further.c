/* server/txn/further.c: locks the keys that an open transaction names after its start.
 *
 * A transaction that has written cannot start again. So if no node can lock a further key right now,
 * it keeps its locks, and asks again at each tick. For example, a script has written "a", and wants
 * "b", whose primary has just released it for a drain. That node answers NOT_NOW, or MOVED if it has
 * no branch yet. A few milliseconds later the next topology names another primary, which locks "b".
 */
#include "base/monotonic.h"
#include "server/forward/request.h"
#include "server/forward/unavailable.h"
#include "server/txn/impl.h"

/* The guards of databases are locked first, because keys that T held while it waited for one could be
 * wanted by its holder. */
static bool
is_due(const struct txn *t, const struct txn_key *key)
{
	return key->state == KEY_WANTED && ((key->use & USE_WIDE) != 0) == t->scope.has_widened;
}

static void
ask_for_keys(struct txn *t, struct part *p)
{
	const bool may_wait = !t->scope.has_widened || t->worker->cluster != NULL;
	size_t begin = 0;

	for (size_t i = t->locked; i < txn_key_count(t); i++) {
		struct txn_key *key = txn_key_at(t, i);

		if (&t->parts[key->part] != p || !is_due(t, key))
			continue;
		if (begin == 0)
			begin = part_begin_keys(p);
		part_write_key(p, i, 0);
		key->state = KEY_ASKED;
	}
	if (begin == 0 && !p->message.failed)
		return;
	buffer_end_counted(&p->message, begin);
	part_ask(p, may_wait ? ASK_GROW | ASK_WAIT : ASK_GROW);
}

void
further_ask(struct txn *t)
{
	txn_enter(t, PHASE_GROW);
	for (unsigned i = 0; i < t->part_count; i++)
		ask_for_keys(t, &t->parts[i]);
}

void
further_note_verdicts(struct txn *t)
{
	bool lacks_any = false, lacks_due = false;

	for (size_t i = t->locked; i < txn_key_count(t); i++) {
		struct txn_key *key = txn_key_at(t, i);

		if (key->state == KEY_ASKED && t->parts[key->part].verdict != VERDICT_OK) {
			key->state = KEY_WANTED;
		} else if (key->state == KEY_ASKED) {
			key->state = KEY_HELD;
			t->parts[key->part].writes |= key->use & USE_WRITES;
		}
		lacks_any |= key->state == KEY_WANTED;
		lacks_due |= is_due(t, key);
	}
	for (struct part *p = t->parts; p < t->parts + t->part_count; p++)
		p->is_unused = !p->holds;
	if (!lacks_due)
		t->scope.has_widened = false;
	if (!lacks_any) {
		t->locked = txn_key_count(t);
		t->times.further_until = 0;
	}
}

/* Whether P has failed to lock further keys, but has lost no earlier lock. */
static bool
may_ask_again(const struct part *p)
{
	if (p->verdict != VERDICT_MOVED && p->verdict != VERDICT_UNSENT &&
	    p->verdict != VERDICT_LOST)
		return false;
	return p->holds || (p->flags & TXN_BEGINS);
}

bool
further_postpone(struct txn *t, bool retry)
{
	struct worker *w = t->worker;

	if (!t->changed || !retry || w->cluster == NULL || unavailable_lasts(w, t->failure.why))
		return false;
	for (const struct part *p = t->parts; p < t->parts + t->part_count; p++)
		if (p->verdict != VERDICT_OK && !may_ask_again(p))
			return false;
	if (t->times.further_until == 0) {
		t->times.further_until = link_now(w) + forward_patience(w);
		txn_log_failure(t, "waiting for the primary of a further key");
	}
	if (link_now(w) >= t->times.further_until)
		return false;
	for (struct part *p = t->parts; p < t->parts + t->part_count; p++)
		p->verdict = VERDICT_OK;
	if (t->times.asked_at == 0)
		t->times.asked_at = monotonic_us();
	txn_enter(t, PHASE_GROW_LATER);
	return true;
}

/* If T went on at the next primary of its keys, that node would have the second half of its writes,
 * and possibly not the first. */
bool
further_has_lost_keys(struct txn *t)
{
	const struct topology *topology;

	if (t->worker->cluster == NULL)
		return false;
	topology = t->worker->cluster->topology;
	if (t->times.epoch == topology_epoch(topology))
		return false;
	for (size_t i = 0; i < txn_key_count(t); i++) {
		const struct txn_key *key = txn_key_at(t, i);
		const uint32_t point = topology_point(topology, txn_key_name(t, i));
		uint16_t primary;

		if (i >= t->locked && key->state != KEY_HELD)
			continue;
		if (topology_holders(topology, point, &primary, 1) == 0 ||
		    topology_node(topology, primary)->id != t->parts[key->part].node_id)
			return true;
	}
	t->times.epoch = topology_epoch(topology);
	return false;
}
