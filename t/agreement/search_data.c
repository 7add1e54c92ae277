/* t/agreement/search_data.c: what clients see of one key, while its owner fails, moves and returns: never an older value
 * after a newer one that was acknowledged with a copy.
 *
 * Three nodes hold the key. Decisions take one step, and leases end at any moment: votes are tried in search_agreement.c.
 */
#include <assert.h>
#include <string.h>

#include "base/assert.h"
#include "cluster/agreement/rules.h"
#include "t/agreement/search.h"
#include "t/agreement/search_item.h"
#include "t/agreement/search_world.h"

enum { HOLDERS = 3, CHANGES = EPOCHS + 1, NEVER = 0, LATELY = 1, LIVES = 2 };

struct holder {
	uint8_t epoch;    /* by which it answers */
	uint8_t lease;    /* NEVER in this epoch, LATELY: it is over, LIVES */
	uint8_t released; /* the map for which it has released the key; 0 = none */
	bool fresh;       /* it has started anew since the map named it */
};

struct data {
	struct item item;
	struct holder holders[HOLDERS];
	uint8_t maps[CHANGES]; /* see map_at */
	uint8_t epoch;         /* the last one */
	uint8_t planned;       /* a map whose conditions are met; 0 = none */
	uint8_t away;          /* 1 + a node that has failed */
	bool
	    hurt; /* there was a failover, and not all is copied again: one more failure would be two */
	uint8_t pad[6];
};
static_assert(sizeof(struct data) % 8 == 0 && sizeof(struct data) <= SEARCH_STATE, "a state");

static unsigned changes, writes;
static bool plans;

/* ---------------------------------------------------------------- maps */

/* Returns the map of an epoch in which a set of the nodes is eligible, and a set has another incarnation: that times 8. */
static const struct map *
map_at(unsigned epoch, unsigned sets)
{
	static struct map *known[CHANGES][64];
	struct map **map = &known[epoch][sets], form = {.history = 1};
	struct topology *t;

	if (*map != NULL)
		return *map;
	for (unsigned x = 0; x < HOLDERS; x++)
		form.incarnations[x] = 1 + (sets >> (3 + x) & 1);
	make_topology(&t, epoch + 1, sets & 7);
	ASSERT(map_new(map, t, &form) == TOPOLOGY_OK);
	topology_free(&t);
	return *map;
}

static const struct map *
map_of_epoch(const struct data *s, unsigned epoch)
{
	return map_at(epoch, s->maps[epoch]);
}

static struct map_roles
roles_at(const struct data *s, unsigned epoch)
{
	return map_roles(map_of_epoch(s, epoch), points[0]);
}

/* ---------------------------------------------------------------- changes of the map */

/* Whether nobody answers any more for what the map SETS takes. */
static bool
is_fenced(const struct data *s, unsigned sets)
{
	const struct map *from = map_of_epoch(s, s->epoch), *to = map_at(s->epoch + 1u, sets);
	struct map_set losers;

	map_losers(from, to, &losers);
	for (unsigned x = 0; x < HOLDERS; x++)
		if (map_set_has(&losers, x) && s->holders[x].lease == LIVES &&
		    !(s->holders[x].released == sets && s->holders[x].epoch == s->epoch))
			return false;
	return true;
}

static void
decide(const struct data *s, unsigned sets, bool failover, const char *text)
{
	struct data t = *s;

	if (s->epoch + 1u == changes || !is_fenced(s, sets))
		return;
	t.maps[++t.epoch] = (uint8_t)sets;
	t.planned = 0;
	t.hurt |= failover;
	if (s->away != 0 && sets >> (s->away - 1) & 1)
		t.away = 0;
	search_next(&t, text, t.epoch, sets, 0);
}

/* Whether all is ready for a planned change to the map SETS: the owner has released the key, and who follows it has
 * everything. */
static bool
is_ready(const struct data *s, unsigned sets)
{
	const struct map *from = map_of_epoch(s, s->epoch), *to = map_at(s->epoch + 1u, sets);
	unsigned owner = roles_at(s, s->epoch).owner;
	struct map_set heirs;

	if (!RULE(DRAIN))
		return true;
	if (s->holders[owner].released != sets || s->holders[owner].epoch != s->epoch)
		return false;
	map_heirs(from, to, owner, &heirs);
	for (unsigned x = 0; x < HOLDERS; x++)
		if (map_set_has(&heirs, x) && s->item.versions[x] < s->item.versions[owner])
			return false;
	return true;
}

/* Returns the map by which the node X leaves, or comes back, as the process that it is; 0 = that is not possible. */
static unsigned
toggled(const struct data *s, unsigned x)
{
	unsigned sets = s->maps[s->epoch] ^ 1u << x;

	if (sets >> x & 1 && s->holders[x].fresh)
		sets ^= 8u << x;
	return __builtin_popcount(sets & 7) < 2 || s->epoch + 1u == changes ? 0 : sets;
}

static void
step_changes(const struct data *s)
{
	unsigned now = s->maps[s->epoch], failed = s->away == 0 ? 0 : 1u << (s->away - 1);

	if (s->planned != 0)
		decide(s, s->planned, false, "epoch # as planned: map #");
	if (now & failed && (now & 7) != failed)
		decide(s, now & ~failed, true, "epoch # without the node that has failed: map #");
	for (unsigned x = 0; plans && x < HOLDERS; x++) {
		unsigned sets = toggled(s, x);
		struct data t = *s;

		if (sets == 0 || s->planned == sets || !is_ready(s, sets))
			continue;
		t.planned = (uint8_t)sets;
		if (sets >> x & 1)
			t.holders[x].fresh = false; /* the map names the new process */
		search_next(&t, "all is ready for map #", sets, 0, 0);
	}
}

/* ---------------------------------------------------------------- nodes */

static void
turn(const struct data *s, unsigned x)
{
	struct data t = *s;
	struct holder *h = &t.holders[x];

	if (h->epoch == s->epoch)
		return;
	h->epoch++;
	h->lease = NEVER;
	h->released = 0;
	if (roles_at(s, h->epoch).owner == x)
		item_mark(&t.item, x, h->epoch);
	search_next(&t, "node # turns to epoch #", x, h->epoch, 0);
}

static void
step_lease(const struct data *s, unsigned x)
{
	const struct holder *h = &s->holders[x];
	const struct map *map = map_of_epoch(s, h->epoch);
	struct data t = *s;

	if (h->lease == LIVES) {
		t.holders[x].lease = LATELY;
		search_next(&t, "the lease of node # ends", x, 0, 0);
	} else if (h->epoch == s->epoch &&
	    lease_is_for(map, x, h->fresh ? UINT64_MAX : map->incarnations[x])) {
		t.holders[x].lease = LIVES;
		search_next(&t, "node # gets a lease", x, 0, 0);
	}
	/* The others need not release anything: their leases end. */
	for (unsigned y = 0; plans && roles_at(s, h->epoch).owner == x && y < HOLDERS; y++) {
		unsigned sets = toggled(s, y);

		if (sets == 0 || h->epoch != s->epoch || h->lease == NEVER || h->released != 0)
			continue;
		t = *s;
		t.holders[x].released = (uint8_t)sets;
		search_next(&t, "node # releases what map # moves", x, sets, 0);
	}
}

static void
step_fail(const struct data *s, unsigned x)
{
	struct data t = *s;
	struct holder *h = &t.holders[x];

	if (s->away != 0 || s->hurt || !(s->maps[s->epoch] >> x & 1))
		return;
	t.away = (uint8_t)(x + 1);
	search_next(&t, "node # is cut off, or stands still", x, 0, 0);
	t.item.versions[x] = h->lease = h->released = 0;
	h->fresh = true;
	if (s->item.read.node == x + 1)
		t.item.read = (struct item_read){0};
	search_next(&t, "node # dies and comes back empty", x, 0, 0);
}

/* ---------------------------------------------------------------- the item */

static void
next_item(const void *state, const struct item *item, const char *text, unsigned a, unsigned b)
{
	struct data t = *(const struct data *)state;

	t.item = *item;
	search_next(&t, text, a, b, 0);
}

static const char *
judge_item(const struct data *s)
{
	struct item_view v = {.state = s, .next = next_item, .nodes = HOLDERS, .writes = writes};

	for (unsigned e = 0; e <= s->epoch; e++)
		v.by_epoch[e] = map_of_epoch(s, e);
	for (unsigned x = 0; x < HOLDERS; x++) {
		const struct holder *h = &s->holders[x];

		v.by_node[x] = (struct item_node){.map = map_of_epoch(s, h->epoch),
		    .released = h->released == 0 ? NULL : map_at(h->epoch + 1u, h->released),
		    .until = h->lease == LIVES ? NOW + 1 : NOW,
		    .had_lease = h->lease != NEVER};
	}
	return step_item(&v, &s->item);
}

static const char *
data(const void *state)
{
	struct data now = *(const struct data *)state;
	unsigned copy = roles_at(&now, now.epoch).copy;
	const char *wrong;

	if (now.hurt && copy != MAP_NOBODY && item_is_marked(&now.item, copy, now.epoch)) {
		now.hurt = false;
		now.away = 0;
	}
	wrong = judge_item(&now);
	if (wrong != NULL)
		return wrong;
	for (unsigned x = 0; x < HOLDERS; x++) {
		turn(&now, x);
		step_lease(&now, x);
		step_fail(&now, x);
	}
	step_changes(&now);
	return NULL;
}

/* ---------------------------------------------------------------- cases */

static void
try_from(
    const struct data *first, const char *name, uint64_t amount, unsigned length, const int *needed)
{
	const struct search_case c = {.name = name,
	    .model = data,
	    .first = first,
	    .size = sizeof(*first),
	    .amount = amount,
	    .length = length,
	    .needed = needed};

	search_try(&c);
}

static struct data
begin(void)
{
	struct data first = {.maps = {7}, .item.marks = {1}};

	for (unsigned x = 0; x < HOLDERS; x++)
		first.holders[x].lease = LIVES;
	return first;
}

/* The owner was cut off. Another one has written the first version of epoch 1, which is on a copy, and nobody has told
 * the node 0. */
static struct data
begin_without_owner(void)
{
	struct data first = {.maps = {7, 6}, .item.marks = {1, 1}, .epoch = 1};

	first.item.acknowledged = 5;
	first.item.sent = 1u << 5;
	first.holders[0].lease = LATELY;
	for (unsigned x = 1; x < HOLDERS; x++) {
		first.holders[x] = (struct holder){.epoch = 1, .lease = LIVES};
		first.item.versions[x] = 5;
		first.item.acked[x] = first.item.sent;
	}
	return first;
}

/* The first write is on the first copy, and its client knows that. */
static struct data
begin_with_write(void)
{
	struct data first = begin();
	unsigned copy = roles_at(&first, 0).copy;

	first.item.acknowledged = first.item.versions[0] = first.item.versions[copy] = 1;
	first.item.sent = first.item.acked[copy] = 1u << 1;
	return first;
}

void
search_data(void)
{
	static const int failover[] = {
	    RULE_SUCCESSOR, RULE_LOOK_LAST, RULE_LOOK_WAITS, RULE_MARK, RULE_INCARNATION, -1};
	static const int moves[] = {RULE_DRAIN, RULE_OLD_WAITS, -1}, next[] = {RULE_DRAIN_COPY, -1};
	static const int back[] = {RULE_SAME_EPOCH, -1};
	struct data first;

	is = (struct limits){.nodes = HOLDERS};
	(void)world_begin(7, 7);
	changes = 2;
	writes = 1;
	first = begin();
	try_from(&first, "waited writes and reads through a failover", 1000000, 0, failover);
	changes = CHANGES;
	writes = 3;
	plans = true;
	try_from(
	    &first, "the same through failovers, planned changes and returns", 20000, 60, moves);
	changes = 3;
	writes = 1;
	first = begin_with_write();
	try_from(&first, "a planned change, then the owner fails", 500000, 0, next);
	first = begin_without_owner();
	try_from(&first, "the first owner wins its key back", 500000, 0, back);
	world_end();
}
