/* t/region/search_clients.c: the commands of the model's clients. */
#include "t/region/search.h"

static void
flush_region(struct world *w, unsigned region, int change)
{
	struct region *r = &w->regions[region];

	for (unsigned id = 0; id < w->plan.nodes[region]; id++) {
		struct node *n = &r->nodes[id];

		if (n->isolated_until != 0)
			continue;
		if (RULE(LOG_FLUSH))
			(void)node_log(w, n, (struct entry){REGION_FLUSH, .change = change});
		node_raise_horizon(n, node_now(w, n));
		cluster_wipe(w, n);
	}
	for (unsigned i = 0; i < RANGES; i++)
		cluster_drain(w, &r->ranges[i]);
}

/* With share=deletes: a value from the region's database, which may lag. */
static void
refill(struct world *w, struct node *n, unsigned key)
{
	const struct judge *j = &w->judge;
	struct message m = {.kind = REGION_DELETE, .key = key, .change = NO_CHANGE};

	m.value = (struct value){.is_there = true,
	    .expires = REGION_NEVER,
	    .region = n->region,
	    .born = w->now,
	    .first = j->count,
	    .extended = NO_CHANGE};
	for (int c = j->count; c-- > 0 && j->changes[c].made + w->plan.database_lag > w->now;)
		if (j->changes[c].kind == DELETE)
			m.value.unseen |= BIT(c);
	TRACE(w, "%c%u refills key %u", 'A' + n->region, n->id, key);
	if (!RULE(LOCAL_REFILL))
		m.time = node_log(w, n, (struct entry){REGION_DELETE, key, .change = NO_CHANGE});
	cluster_write(w, n, m);
}

/* What the change ID makes of V. */
static struct value
changed(struct world *w, struct value v, int id)
{
	struct change *c = &w->judge.changes[id];

	if (c->kind == DELETE || (c->kind != SET && !is_live(w, &v)))
		return (struct value){0};
	if (c->kind == TOUCH) {
		v.expires = later(v.expires, w->now + 20 * REGION_SECOND);
		v.extended = id;
		return v;
	}
	if (c->kind == SET) {
		const bool has_ttl = w->plan.weather == STORM && pick(w, 4) == 0;

		v = (struct value){
		    .is_there = true, .region = c->region, .born = w->now, .first = id};
		v.expires = has_ttl ? w->now + 3 * REGION_SECOND / 2 : REGION_NEVER;
	} else {
		v.excused |= ~(w->plan.follows[c->region] | BIT(c->region));
	}
	if (c->kind == SHORTEN && v.expires > w->now + REGION_SECOND)
		v.expires = w->now + REGION_SECOND;
	if (c->kind != EDIT) {
		c->expires = v.expires;
		v.ttl = id;
		v.extended = NO_CHANGE;
	}
	v.history |= BIT(id);
	v.authors |= BIT(c->region);
	return v;
}

static void
note_change(struct node *n, unsigned key, uint64_t time, bool is_edit)
{
	const struct history h = node_history(n, key);

	node_note(n, key,
	    is_edit ? region_stamp_edit(time, n->author, entry_of(&h), n->checkpoint)
		    : region_stamp_write(time, n->author));
}

static void
change_key(struct world *w, struct node *n, unsigned key, enum change_kind kind)
{
	const bool finds = is_live(w, &n->items[key]);
	struct message m = {.key = key};

	if ((kind == TOUCH || kind == SHORTEN) && !finds)
		return;
	m.change = judge_change(w, n->region, key, kind);
	m.value = changed(w, n->items[key], m.change);
	m.kind = kind == TOUCH ? REGION_TOUCH : m.value.is_there ? REGION_WRITE : REGION_DELETE;
	if (finds || kind == SET || (kind == DELETE ? RULE(LOG_ABSENT) : RULE(LOG_FAILED_EDIT))) {
		m.time = node_log(w, n, (struct entry){m.kind, key, .change = m.change});
		if (w->plan.shares_values && kind != TOUCH)
			note_change(n, key, m.time, kind != SET && m.kind != REGION_DELETE);
	}
	cluster_write(w, n, m);
}

void
client_change(struct world *w, unsigned region, unsigned key, enum change_kind kind)
{
	struct node *n = primary_of(&w->regions[region], key);

	if (w->judge.count == CHANGES || (RULE(LATE_FLUSH) && node_is_late(w, n, 0)))
		return;
	w->now += REGION_MS / 1000;
	if (kind == FLUSH)
		flush_region(w, region, judge_change(w, region, key, FLUSH));
	else if (w->plan.shares_values || kind == DELETE)
		change_key(w, n, key, kind);
	else
		refill(w, n, key);
}

/* Region A sets KEY, long before the run, and all that follow A have it. */
void
client_preload(struct world *w, unsigned key)
{
	const int id = judge_change(w, 0, key, SET);
	struct value v = changed(w, (struct value){0}, id);

	v.expires = w->judge.changes[id].expires = REGION_NEVER;
	for (unsigned region = 0; region < w->plan.regions; region++)
		for (unsigned i = 0; i < NODES && (region == 0 || (w->plan.follows[region] & 1));
		     i++)
			w->regions[region].nodes[i].items[key] = v;
}

/* A sidecar reads KEY, and keeps a copy. */
void
client_cache(struct world *w, unsigned region, unsigned key)
{
	struct region *r = &w->regions[region];

	if (!node_is_late(w, primary_of(r, key), 0))
		r->cached[key] = primary_of(r, key)->items[key];
}
