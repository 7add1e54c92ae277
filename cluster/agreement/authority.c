/* cluster/agreement/authority.c: see authority.h. */
#include "cluster/agreement/authority.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "cluster/agreement/lease.h"

/* A node whose beats do not get through for such a part of a lease cannot tell who is silent, and counts anew after that. */
#define BREAK_PART 2u

/* Looks at a store that does not have this node's map, in such parts. */
#define LOOK_PART 8u

/* ---------------------------------------------------------------- life */

void
authority_begin(
    struct authority *o, uint64_t node, uint64_t incarnation, uint64_t lease, bool given)
{
	ASSERT(lease > 0 && incarnation != 0);
	*o = (struct authority){.id = given ? AUTHORITY_UNKNOWN : AUTHORITY_NONE,
	    .node = node,
	    .incarnation = incarnation,
	    .process = incarnation,
	    .lease = lease,
	    .silence = lease_silence(lease)};
}

void
authority_renew(struct authority *o, uint64_t incarnation)
{
	o->stopped |= incarnation == 0;
	if (incarnation != 0)
		o->incarnation = incarnation;
	o->asked = 0;
}

/* What was seen of a process holds as long as the map names that. */
void
authority_turn(struct authority *o, const struct map *before, const struct map *map)
{
	struct authority_beat old[TOPOLOGY_NODES_MAX];
	unsigned index;

	ASSERT(before == NULL || map_epoch(map) >= map_epoch(before));
	memcpy(old, o->beats, sizeof(old));
	memset(o->beats, 0, sizeof(o->beats));
	for (unsigned i = 0; before != NULL && i < topology_count(map->topology); i++)
		if (topology_find_id(
			before->topology, topology_node(map->topology, i)->id, &index) &&
		    before->incarnations[index] == map->incarnations[i])
			o->beats[i] = old[index];
	o->asked = 0;
	o->prepare = o->accept = (struct ballot){0};
	o->proposal = o->skip = NULL;
}

/* ---------------------------------------------------------------- questions */

void
authority_ask(struct authority *o, const struct vote_message *question, uint64_t now)
{
	switch (question->type) {
	case VOTE_LEASE:
		o->asked = now;
		break;
	case VOTE_PREPARE:
		o->prepare = question->ballot;
		break;
	case VOTE_ACCEPT:
		o->accept = question->ballot;
		o->proposal = question->map;
		break;
	default:
		panic("the store takes no question of type %d", (int)question->type);
	}
}

bool
authority_answers(const struct authority *o, uint64_t now)
{
	return o->written != 0 && now < o->written + o->lease;
}

bool
authority_can_take(const struct authority *o, unsigned index, uint64_t now)
{
	const struct authority_beat *b = &o->beats[index];

	ASSERT(index < TOPOLOGY_NODES_MAX);
	return b->since != 0 && now >= b->since + o->silence &&
	    now < o->read + o->lease / BREAK_PART;
}

/* ---------------------------------------------------------------- requests */

static void
write_key(char *key, uint64_t node)
{
	(void)snprintf(key, REGISTRY_KEY_MAX, AUTHORITY_KEY_BEATS "%016" PRIx64, node);
}

static struct registry_check *
check(struct registry_request *r, const char *key, uint64_t revision)
{
	struct registry_check *c = &r->checks[r->check_count++];

	ASSERT(r->check_count <= REGISTRY_CHECKS_MAX);
	(void)snprintf(c->key, sizeof(c->key), "%s", key);
	c->revision = revision;
	c->value[0] = '\0';
	return c;
}

static void
write_value(struct registry_request *r, const char *key, struct slice value)
{
	struct registry_write *w = &r->writes[r->write_count++];

	ASSERT(r->write_count <= REGISTRY_WRITES_MAX);
	(void)snprintf(w->key, sizeof(w->key), "%s", key);
	w->value = value;
}

/* Begins a request that is done only if the map there and this node's beat are those that it knows. It writes a new beat, unless it only looks. */
static struct registry_request *
begin(struct authority *o, enum authority_step step, bool often, uint64_t now)
{
	struct registry_request *r = &o->request;
	char key[REGISTRY_KEY_MAX];

	write_key(key, o->node);
	r->check_count = r->write_count = 0;
	(void)snprintf(r->fetches, sizeof(r->fetches), AUTHORITY_KEY_MAP);
	(void)snprintf(r->reads, sizeof(r->reads), "%s", often ? AUTHORITY_KEY_BEATS : key);
	check(r, AUTHORITY_KEY_MAP, o->map);
	if (step != AUTHORITY_LOOKS || !o->begun) {
		(void)snprintf(o->beat, sizeof(o->beat), "%016" PRIx64 " %016" PRIx64,
		    o->incarnation, o->process);
		check(r, key, o->own);
		write_value(r, key, slice_of_string(o->beat));
	}
	o->step = step;
	o->sent = now;
	o->ballot = (struct ballot){0};
	o->writes = 0;
	return r;
}

/* Demands that those which lose keys by the proposal and have not given them up are as silent as when this node last looked. False where one
 * is not silent, or too many are for one request. */
static bool
check_losers(struct authority *o, const struct voter *own, uint64_t now)
{
	const struct map *map = own->vote.map;
	struct registry_check *c;
	struct map_set losers;
	char key[REGISTRY_KEY_MAX];

	map_losers(map, o->proposal, &losers);
	for (unsigned i = 0; i < topology_count(map->topology); i++) {
		if (!map_set_has(&losers, i) || map_set_has(&own->gone, i) ||
		    own->released[i] == o->proposal->digest)
			continue;
		if (!authority_can_take(o, i, now) || o->request.check_count == REGISTRY_CHECKS_MAX)
			return false;
		write_key(key, topology_node(map->topology, i)->id);
		c = check(&o->request, key, o->beats[i].revision);
		memcpy(c->value, o->beats[i].foreign, sizeof(c->value));
	}
	return true;
}

/* Nodes that the next map does not name have no beat any more; those that are left over do no harm. */
static void
delete_beats(struct registry_request *r, const struct map *map, const struct map *next)
{
	char key[REGISTRY_KEY_MAX];
	unsigned index;

	/* One place is the keeper's. */
	for (unsigned i = 0;
	     i < topology_count(map->topology) && r->write_count < REGISTRY_WRITES_MAX - 1; i++) {
		uint64_t node = topology_node(map->topology, i)->id;

		write_key(key, node);
		if (!topology_find_id(next->topology, node, &index) &&
		    strcmp(key, r->writes[0].key) != 0)
			write_value(r, key, slice_of(NULL, 0));
	}
}

/* Writes MAP with the request, and deletes the beats of nodes that it does not name and BEFORE does. */
static void
write_map(struct authority *o, const struct map *before, const struct map *map)
{
	ASSERT(o->request.write_count == 1);
	write_value(&o->request, AUTHORITY_KEY_MAP, map->bytes);
	delete_beats(&o->request, before, map);
	o->writes = map->digest;
}

static const struct registry_request *
decide(struct authority *o, const struct voter *own, bool often, uint64_t now)
{
	struct registry_request *r = begin(o, AUTHORITY_DECIDES, often, now);

	o->ballot = o->accept;
	o->accept = (struct ballot){0};
	if (!check_losers(o, own, now)) {
		o->step = AUTHORITY_RESTS;
		return NULL;
	}
	write_map(o, own->vote.map, o->proposal);
	return r;
}

/* A beat answers PREPARE, too, if it was asked before: what this node has sent earlier does nothing any more. */
static const struct registry_request *
beat(struct authority *o, bool often, uint64_t now)
{
	struct registry_request *r = begin(o, AUTHORITY_BEATS, often || o->prepare.number > 0, now);

	o->ballot = o->prepare;
	o->prepare = (struct ballot){0};
	o->asked = 0;
	return r;
}

/* The store has not the newest map. All nodes say that there is no newer one, so it gets that. */
static const struct registry_request *
publish(struct authority *o, const struct map *map, bool often, uint64_t now)
{
	struct registry_request *r = begin(o, AUTHORITY_BEATS, often, now);

	write_map(o, map, map);
	return r;
}

/* The next request finds the map, like one that another node has written. */
static const struct registry_request *
skip_epochs(struct authority *o, bool often, uint64_t now)
{
	struct registry_request *r = begin(o, AUTHORITY_BEATS, often, now);

	write_value(r, AUTHORITY_KEY_MAP, o->skip->bytes);
	o->skip = NULL;
	return r;
}

/* Whether MAP is to be decided on by the store that this node reaches. */
static bool
rules(const struct authority *o, const struct map *map)
{
	return o->id > AUTHORITY_UNKNOWN && map_authority(map) == o->id;
}

/* Whether the store lacks MAP, and may be given that if all nodes agree. */
static bool
lacks(const struct authority *o, const struct map *map)
{
	return rules(o, map) && o->digest != map->digest &&
	    (o->has == AUTHORITY_HAS_OLD || o->has == AUTHORITY_HAS_GARBAGE);
}

bool
authority_is_due(const struct authority *o, const struct map *map, uint64_t now)
{
	if (o->id == AUTHORITY_NONE || o->step != AUTHORITY_RESTS || o->stopped || o->replaced)
		return false;
	if (o->displaced != 0 && now < o->displaced + o->silence)
		return false;
	if (rules(o, map) && o->digest == map->digest)
		return o->asked > 0 || o->prepare.number > 0 || o->accept.number > 0 ||
		    o->skip != NULL;
	return lacks(o, map) || o->looked == 0 ||
	    now >= o->looked + (rules(o, map) ? o->lease / LOOK_PART : o->lease);
}

const struct registry_request *
authority_next(struct authority *o, const struct voter *own, bool all, bool often, uint64_t now)
{
	const struct map *map = own->vote.map;

	ASSERT(authority_is_due(o, map, now));
	o->at = map;
	if (rules(o, map) && o->digest == map->digest) {
		if (o->displaced != 0)
			return publish(o, map, often, now);
		if (o->skip != NULL)
			return skip_epochs(o, often, now);
		return o->accept.number > 0 ? decide(o, own, often, now) : beat(o, often, now);
	}
	if (all && lacks(o, map))
		return publish(o, map, often, now);
	if (o->looked != 0 && now < o->looked + o->lease / LOOK_PART)
		return NULL;
	o->looked = now;
	return begin(o, AUTHORITY_LOOKS, often, now);
}

/* ---------------------------------------------------------------- answers */

/* Whether MAP is one of the cluster that goes by OWN: it has the same history, or, as long as that has none, the same nodes. */
static bool
is_ours(const struct authority *o, const struct map *own, const struct map *map)
{
	const struct topology *t = own->topology;
	bool any = false;
	unsigned index;

	if (own->history != 0 || map->history == 0)
		return own->history == map->history;
	if (o->identity != 0 && o->identity != map->history)
		return false;
	for (unsigned i = 0; i < topology_count(t); i++) {
		const struct topology_node *node = topology_node(t, i), *there;

		if (!topology_find_id(map->topology, node->id, &index))
			continue;
		there = topology_node(map->topology, index);
		if (slice_equal(node->host, there->host) && node->port == there->port)
			any = true;
		else if (node->id == o->node)
			return false;
	}
	return any;
}

/* Judges what stands there as the map. Returns it where it is newer than OWN; else NULL. */
static const struct map *
judge_map(struct authority *o, const struct map *own, const struct registry_entry *there)
{
	struct map *map = NULL;

	o->map = there->revision;
	o->digest = o->epoch = 0;
	o->has = AUTHORITY_HAS_OLD;
	if (there->revision == 0)
		return NULL;
	if (map_decode(&map, there->value) != TOPOLOGY_OK) {
		o->has = AUTHORITY_HAS_GARBAGE;
		return NULL;
	}
	if (!is_ours(o, own, map)) {
		o->has = AUTHORITY_HAS_FOREIGN;
	} else if (map->digest == own->digest || map_epoch(map) > map_epoch(own)) {
		o->has = AUTHORITY_HAS_OURS;
		o->digest = map->digest;
		o->epoch = map_epoch(map);
	}
	if (o->has != AUTHORITY_HAS_OURS || map->digest == own->digest)
		map_free(&map);
	return map;
}

/* Whether E is a beat of another process than that with this incarnation; with FIRST, than the one that began with it. What is no beat comes from
 * somebody else, and the node writes its own again. */
static bool
is_foreign(const struct registry_entry *e, uint64_t incarnation, bool first)
{
	uint64_t numbers[2];
	char text[sizeof(((struct authority *)NULL)->beat)];

	if (e->value.len != sizeof(text) - 1)
		return false;
	memcpy(text, e->value.ptr, e->value.len);
	text[e->value.len] = '\0';
	return sscanf(text, "%16" SCNx64 " %16" SCNx64, &numbers[0], &numbers[1]) == 2 &&
	    numbers[first] != incarnation;
}

/* Updates B with the beat E (NULL = none) of a node that has this incarnation in the map. */
static void
note_beat(
    struct authority_beat *b, const struct registry_entry *e, uint64_t incarnation, uint64_t now)
{
	struct authority_beat seen = {.revision = e == NULL ? 0 : e->revision, .since = now};
	const bool foreign = e != NULL && is_foreign(e, incarnation, false);
	bool same = b->revision == seen.revision;

	/* No incarnation is 0, so every well-formed beat is foreign to that. */
	seen.met = b->met || (e != NULL && !foreign && is_foreign(e, 0, false));
	if (foreign)
		memcpy(seen.foreign, e->value.ptr, sizeof(seen.foreign) - 1);
	if (foreign && b->foreign[0] != '\0')
		same = b->met || strcmp(b->foreign, seen.foreign) == 0;
	if (same && b->since != 0)
		seen.since = b->since;
	seen.renewed = !same && b->since != 0 && e != NULL && !foreign ? now : b->renewed;
	*b = seen;
}

/* Notes the beats of all nodes of MAP, where the request has read them. */
static void
note_beats(
    struct authority *o, const struct map *map, const struct registry_answer *answer, uint64_t now)
{
	const struct registry_entry *of[TOPOLOGY_NODES_MAX] = {NULL};
	unsigned index;

	ASSERT(answer->entry_count <= REGISTRY_ENTRIES_MAX);
	if (strcmp(o->request.reads, AUTHORITY_KEY_BEATS) != 0)
		return;
	o->read = now;
	for (unsigned i = 0; i < answer->entry_count; i++) {
		const struct registry_entry *e = &answer->entries[i];

		if (topology_find_id(map->topology,
			strtoull(e->key + strlen(AUTHORITY_KEY_BEATS), NULL, 16), &index))
			of[index] = e;
	}
	for (unsigned i = 0; i < topology_count(map->topology); i++)
		note_beat(&o->beats[i], of[i], map->incarnations[i], now);
}

/* A request was not done. Finds out whether this node's beat is another one than it knows. */
static void
find_own_beat(struct authority *o, const struct registry_answer *answer, uint64_t now)
{
	char key[REGISTRY_KEY_MAX];
	const struct registry_entry *e = NULL;

	write_key(key, o->node);
	for (unsigned i = 0; i < answer->entry_count; i++)
		if (strcmp(answer->entries[i].key, key) == 0)
			e = &answer->entries[i];
	if (o->begun && e != NULL && e->revision != o->own && is_foreign(e, o->process, true)) {
		o->replaced |= o->displaced != 0 && o->own != 0 && e->revision > o->own;
		o->displaced = now;
	}
	o->own = e == NULL ? 0 : e->revision;
}

/* ---------------------------------------------------------------- what the agreement hears */

static struct vote_message
answer_of(const struct authority *o, enum vote_message_type type)
{
	return (struct vote_message){.type = type,
	    .voter = o->id,
	    .epoch = map_epoch(o->at),
	    .ballot = o->ballot,
	    .authority = o->id};
}

static struct vote_message
promise(const struct authority *o, const struct voter *own, uint64_t now)
{
	struct vote_message m = answer_of(o, VOTE_PROMISED);
	unsigned checks = 0;

	for (unsigned i = 0; i < topology_count(o->at->topology); i++) {
		bool gone = map_set_has(&own->gone, i);

		if (!gone && (!authority_can_take(o, i, now) || checks == REGISTRY_CHECKS_MAX - 2))
			continue;
		map_set_add(&m.silent, i);
		checks += !gone;
	}
	return m;
}

/* The store has the same map as before. */
static void
take_look(struct authority *o, const struct map *map)
{
	if (o->has == AUTHORITY_HAS_OURS && o->digest != map->digest && o->epoch > map_epoch(map))
		o->map = 0; /* The agreement could not take the newer one: it gets that again. */
	else if (o->has == AUTHORITY_HAS_UNKNOWN ||
	    (o->has == AUTHORITY_HAS_OURS && o->digest != map->digest))
		o->has = AUTHORITY_HAS_OLD;
}

/* All checks held. */
static unsigned
take_done(struct authority *o, const struct voter *own, const struct registry_answer *answer,
    uint64_t now, struct vote_message *answers)
{
	const enum authority_step step = o->step;
	unsigned count = 0;

	if (o->request.write_count > 0)
		o->own = answer->revision;
	o->begun |= o->request.write_count > 0;
	if (step == AUTHORITY_LOOKS) {
		take_look(o, own->vote.map);
		return 0;
	}
	if (o->written == 0 || o->sent - o->written > o->lease / BREAK_PART)
		memset(o->beats, 0, sizeof(o->beats));
	o->written = o->sent;
	if (o->writes != 0) {
		o->displaced = 0;
		o->map = answer->revision;
		o->digest = o->writes;
		o->epoch = map_epoch(o->at) + (step == AUTHORITY_DECIDES);
		o->has = AUTHORITY_HAS_OURS;
	}
	if (o->at != own->vote.map)
		return 0;
	note_beats(o, o->at, answer, now);
	if (step == AUTHORITY_DECIDES) {
		answers[count++] = answer_of(o, VOTE_ACCEPTED);
		return count;
	}
	answers[count] = answer_of(o, VOTE_GRANTED);
	answers[count].node = o->node;
	answers[count].incarnation = o->incarnation;
	answers[count++].asked = o->sent;
	if (o->ballot.number > 0)
		answers[count++] = promise(o, own, now);
	return count;
}

/* The map was rewritten, perhaps by a node that has taken its key back from a foreign beat. */
static void
forget_foreign_beats(struct authority *o)
{
	for (unsigned i = 0; i < TOPOLOGY_NODES_MAX; i++)
		if (o->beats[i].foreign[0] != '\0')
			o->beats[i].since = 0;
}

/* A check did not hold: finds out why. */
static unsigned
take_refused(struct authority *o, const struct voter *own, const struct registry_answer *answer,
    uint64_t now, struct vote_message *answers)
{
	const struct map *newer = NULL;
	const bool decides = o->step == AUTHORITY_DECIDES && o->at == own->vote.map;
	unsigned count = 0;

	find_own_beat(o, answer, now);
	if (answer->fetched.revision != o->map || o->has == AUTHORITY_HAS_UNKNOWN) {
		const uint64_t before = o->digest;

		newer = judge_map(o, own->vote.map, &answer->fetched);
		if (o->digest == before)
			forget_foreign_beats(o);
	}
	if (newer != NULL)
		answers[count++] = (struct vote_message){
		    .type = VOTE_MAP, .epoch = map_epoch(newer), .map = newer};
	else if (decides) {
		o->ballot.number++;
		answers[count++] = answer_of(o, VOTE_REFUSED);
	} else if (o->step == AUTHORITY_BEATS && o->at == own->vote.map) {
		/* At once again, by what is known by now. */
		o->asked = now;
		o->prepare = o->ballot;
	}
	return count;
}

unsigned
authority_take(struct authority *o, const struct voter *own, const struct registry_answer *answer,
    uint64_t now, struct vote_message answers[AUTHORITY_ANSWERS])
{
	unsigned count = 0;

	ASSERT(o->step != AUTHORITY_RESTS && own->vote.map != NULL);
	if (answer != NULL) {
		if (answer->store != o->id) {
			/* Another store: what was known of the other one is of no use. */
			o->id = answer->store;
			o->map = o->digest = o->own = o->written = 0;
			o->has = AUTHORITY_HAS_UNKNOWN;
			memset(o->beats, 0, sizeof(o->beats));
		}
		count = answer->done ? take_done(o, own, answer, now, answers)
				     : take_refused(o, own, answer, now, answers);
	}
	o->step = AUTHORITY_RESTS;
	return count;
}
