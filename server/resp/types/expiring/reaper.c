/* server/resp/types/expiring/reaper.c: see reaper.h. */
#include "server/resp/types/expiring/reaper.h"

#include <stdlib.h>

#include "server/command/await.h"
#include "server/command/gate.h"
#include "server/command/routes.h"
#include "server/core/region_hooks.h"
#include "server/exec/pause.h"
#include "server/push/notify.h"
#include "server/push/push.h"
#include "server/resp/item.h"
#include "server/resp/keys/expiry.h"
#include "server/resp/types/expiring/deadlines.h"
#include "server/resp/types/members.h"

#define SLICE_EFFORT 100000u /* about 100 microseconds */
#define WRITE_EFFORT 2000u   /* of the change of one item, besides its edits */

#define WALK_MS  100u  /* between two walks, and until the next try of a locked key */
#define REST_MS  1u    /* after a slice that has mostly searched */
#define OTHER_MS 1000u /* until the next look at a hash that this node may not write */

struct reaper {
	struct alarm alarm; /* the first member */
	struct worker *worker;
	struct structure_walk walk;
	bool has_key; /* the walk's key has more expired fields */
	bool is_busy; /* the next slice runs in the next turn */
};

/* ---------------------------------------------------------------- one hash */

/* A primary whose lease is over may have a successor. */
static bool
may_write(struct worker *w, const struct store_key *key)
{
	return (w->cluster == NULL ||
		   (command_routes(w)->primary(w, key, false) == ROUTE_LOCAL &&
		       !worker_lease_has_ended(w))) &&
	    !gate_delays(w, GATE_WRITE, key) && gate_refusal(w, GATE_WRITE, key) == OUTCOME_OK;
}

/* Deletes the hash if all its fields have expired, which takes constant time. Returns whether only
 * some have, and then copies the client's key to WHOLE, unless that is NULL. */
static bool
delete_or_select(struct worker *w, const struct store_key *key, uint64_t now, char *whole)
{
	struct structure_times times = {UINT64_MAX, UINT64_MAX};
	struct store_entry entry;

	store_enter(w->store, key, &entry);
	if (entry.found)
		times = structure_view_times(w->store, &entry.view);
	if (times.last < now) {
		/* A field has three entries. */
		counter_add(w, expired_fields, structure_view_count(&entry.view) / 3);
		store_entry_delete(&entry);
	} else if (times.first < now && whole != NULL) {
		(void)store_view_key(w->store, key, &entry.view, whole);
	}
	store_leave(&entry);
	return times.first < now && now <= times.last;
}

/* Removes one slice of the expired fields. True if none is left. */
static bool
remove_fields(struct worker *w, struct structure *s, uint64_t now, uint64_t *effort)
{
	enum structure_result result;
	uint32_t removed;
	bool is_done;

	do {
		removed = 0;
		is_done = true;
		if ((result = structure_open(s, STRUCTURE_WRITE)) != STRUCTURE_OK)
			return result == STRUCTURE_WRONG_TYPE;
		if (deadlines_exist(s))
			deadlines_hide(s, now);
		if (members_have_expired(s)) {
			removed = deadlines_reap(s, SLICE_EFFORT);
			is_done = deadlines_count_expired(s) == 0;
			deadlines_settle(s);
		}
		*effort += s->effort;
	} while ((result = structure_close(s)) == STRUCTURE_AGAIN);
	if (result != STRUCTURE_OK)
		return false;
	counter_add(w, expired_fields, removed);
	return is_done;
}

/* The caller is admitted to KEY. True if that has no expired field any more. Adds to *EFFORT. */
static bool
reap(struct worker *w, const struct store_key *key, uint64_t now, uint64_t *effort)
{
	const struct key_parts parts = key_name_parse(slice_of(key->data, key->len));
	struct slice tail = SLICE_LITERAL("");
	char *whole = NULL;
	struct structure s;
	bool is_done;

	*effort += WRITE_EFFORT;
	if (parts.tail_len > 0) {
		if ((whole = malloc(parts.head.len + parts.tail_len)) == NULL)
			return false;
		tail = slice_of(whole + parts.head.len, parts.tail_len);
	}
	structure_init(&s, w->store, key, tail, STORE_HASH);
	notify_begin(NOTIFY_HEXPIRED);
	region_intent = INTENT_EXPIRE;
	is_done = !delete_or_select(w, key, now, whole) || remove_fields(w, &s, now, effort);
	region_intent = INTENT_AS_SEEN;
	notify_end();
	structure_fini(&s);
	free(whole);
	return is_done;
}

static bool
is_expiring_hash(const struct target *t)
{
	struct store_view view;

	do {
		if (!store_read_begin(t->store, &t->key, STORE_READ_ANY, &view))
			return false;
	} while (!store_read_end(t->store, &view));
	return view.type == STORE_EXPIRING_HASH;
}

/* Only a plain command with one key is admitted to it without a claim. */
void
reaper_precede(const struct resp_call *call)
{
	const bool is_admitted = resp_key_count(call) == 1 && !resp_is_program(call);
	struct worker *w = call->conn->worker;
	uint64_t effort = 0;
	struct target t;

	for (uint32_t i = 0; call->key != NULL && i < resp_key_count(call); i++) {
		target_of(&t, call, i);
		if (is_expiring_hash(&t) && (is_admitted || store_claim_has(t.store, &t.key)) &&
		    !store_is_barred(t.store, &t.key, false, NULL) && may_write(w, &t.key))
			(void)reap(w, &t.key, expiry_unix_now(w), &effort);
	}
}

/* ---------------------------------------------------------------- walks */

/* CLIENT PAUSE promises that the data stays as it is. */
static bool
is_paused(struct worker *w)
{
	return pause_is_likely(w) && pause_in_effect(w->server).mode != PAUSE_NONE;
}

/* Reaps a slice of the walk's key, or leaves that key to a later walk. */
static void
visit(struct reaper *r, uint64_t now, uint64_t *effort)
{
	struct worker *w = r->worker;
	const struct store_key *key = &r->walk.key;
	const uint64_t before = load_relaxed(&w->counters.expired_fields);
	const bool must_ask = await_is_on(w);
	uint64_t delay = WALK_MS, removed;
	bool is_done = false;

	if (!may_write(w, key) || is_paused(w)) {
		delay = OTHER_MS;
	} else if (!must_ask || store_admit(w->store, key)) {
		is_done = reap(w, key, now, effort);
		if (must_ask)
			store_dismiss(w->store);
	}
	removed = load_relaxed(&w->counters.expired_fields) - before;
	counter_add(w, expired_fields_active, removed);
	r->has_key = !is_done && removed > 0;
	if (!is_done && !r->has_key)
		structure_due_again(w->store, &r->walk, now + delay);
}

static void
run_slice(struct alarm *alarm)
{
	struct reaper *r = (struct reaper *)alarm;
	struct worker *w = r->worker;
	enum structure_step step = STRUCTURE_STEP_MORE;
	uint64_t now, reaping = 0;

	(void)worker_clock_ms(w);
	now = expiry_unix_now(w);
	for (r->walk.effort = 0;
	     step != STRUCTURE_STEP_END && r->walk.effort + reaping < SLICE_EFFORT;)
		if (r->has_key ||
		    (step = structure_due_step(w->store, &r->walk, now)) == STRUCTURE_STEP_FOUND)
			visit(r, now, &reaping);
	r->is_busy = step != STRUCTURE_STEP_END && reaping > r->walk.effort;
	if (step == STRUCTURE_STEP_END)
		r->walk = (struct structure_walk){0};
	if (r->is_busy)
		worker_wake(w);
	else
		alarm_set(w, alarm,
		    worker_clock_ms(w) + (step == STRUCTURE_STEP_END ? WALK_MS : REST_MS));
}

/* ---------------------------------------------------------------- life */

/* Without memory, the next second brings another try. */
static void
start(struct worker *w)
{
	if ((w->reaper = calloc(1, sizeof(*w->reaper))) == NULL)
		return;
	w->reaper->worker = w;
	w->reaper->alarm.ring = run_slice;
	alarm_set(w, &w->reaper->alarm, w->now_ms + REST_MS);
}

void
reapers_start(struct worker *w)
{
	if (w->reaper != NULL)
		return;
	start(w);
	for (uint32_t id = 0; id < w->server->settings->threads; id++)
		push_wake(w->server->push, id);
}

void
reaper_woken(struct worker *w)
{
	if (w->reaper == NULL && structure_due_is_possible(w->store))
		start(w);
	else if (w->reaper != NULL && w->reaper->is_busy)
		run_slice(&w->reaper->alarm);
}

void
reaper_free(struct worker *w)
{
	if (w->reaper != NULL)
		alarm_cancel(w, &w->reaper->alarm);
	free(w->reaper);
	w->reaper = NULL;
}
