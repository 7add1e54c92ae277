/* ringctl/aof/spared.c: see spared.h. */
#include "ringctl/aof/spared.h"

#include "proto/resp/keys.h"
#include "ringctl/import/at_start.h"
#include "ringctl/replay/expiries.h"
#include "ringctl/replay/translate.h"
#include "ringctl/ringctl.h"

#define TABLE_BYTES  ((size_t)16 << 20)
#define SLOT_BYTES   16u
#define FILTER_BYTES ((size_t)16 << 20)
#define COUNT_FULL   (UINT8_MAX - SPARED_SOURCE) /* such a count never falls */

/* What is known of a key since a command last set its deadline or replaced it. */
enum state {
	SETTLED = DEADLINE_NONE,
	FORGOTTEN = DEADLINE_UNKNOWN, /* any other state */
	MAY_BE_GONE,
	MAY_LAST, /* it is counted in the server's table */
};

struct spared {
	struct key_filter expiring; /* the keys that have ever had a deadline, in any database */
	struct expiries states;
};

struct spared *
spared_new(void)
{
	struct spared *s;

	if (at_start() == NULL || at_start()->spared.counts == NULL)
		return NULL;
	s = allocated(calloc(1, sizeof(*s)));
	(void)allocated(key_filter_init(&s->expiring, at_start_fit(FILTER_BYTES)) ? s : NULL);
	(void)allocated(
	    expiries_init(&s->states, at_start_fit(TABLE_BYTES) / SLOT_BYTES) ? s : NULL);
	return s;
}

void
spared_free(struct spared **s)
{
	if (*s == NULL)
		return;
	key_filter_fini(&(*s)->expiring);
	expiries_fini(&(*s)->states);
	free(*s);
	*s = NULL;
}

void
spared_see_deadline(struct spared *s, struct slice key)
{
	if (s != NULL)
		key_filter_add(&s->expiring, key_hash(0, key));
}

static bool
has_had_deadline(const struct spared *s, struct slice key)
{
	return key_filter_has(&s->expiring, key_hash(0, key));
}

static enum state
state_of(const struct spared *s, unsigned db, struct slice key)
{
	return (enum state)expiries_get(&s->states, key_hash(db, key)).at;
}

static void
set_state(struct spared *s, unsigned db, struct slice key, enum state state)
{
	const enum state before = state_of(s, db, key);
	uint8_t *count;

	if (state == before || !has_had_deadline(s, key))
		return;
	count = spared_keys_count(&at_start()->spared, key);
	if (*count < COUNT_FULL && state == MAY_LAST)
		*count += SPARED_LASTING;
	else if (*count < COUNT_FULL && before == MAY_LAST)
		*count -= SPARED_LASTING;
	expiries_set(&s->states, key_hash(db, key), (struct deadline){.at = state});
}

static void
see_source(const struct spared *s, struct slice key)
{
	if (has_had_deadline(s, key))
		*spared_keys_count(&at_start()->spared, key) |= SPARED_SOURCE;
}

/* Of several keys, the first or the last is the destination. */
static void
see_update(struct spared *s, const struct step *step, unsigned db)
{
	const struct resp_row *row = resp_row(step->op);
	const struct resp_keys keys = resp_row_keys(row, step->argv, step->argc);
	const bool adds = resp_adds_data(step->op), may_create = adds || keys.count > 1;
	const uint32_t destination = row->flags & RESP_STORES ? 0 : keys.count - 1;
	const struct slice to = step->argv[resp_keys_index(row, keys, destination)];

	for (uint32_t i = 0; i < keys.count; i++) {
		const struct slice key = step->argv[resp_keys_index(row, keys, i)];
		const enum state state = state_of(s, db, key);

		if (!slice_equal(key, to))
			see_source(s, key);
		if (!resp_row_writes_key(row, i))
			continue;
		if ((row->flags & RESP_STORES) || (state != SETTLED && may_create))
			set_state(s, db, key, MAY_LAST);
		else if (state == SETTLED && !adds)
			set_state(s, db, key, MAY_BE_GONE);
	}
}

/* The source exists, so only its own re-creation can have cost it the deadline. */
static void
see_transfer(struct spared *s, const struct step *step, unsigned db, unsigned to_db)
{
	const struct slice from = step->argv[1];
	const struct slice to = step->op == OP_RESP_MOVE ? from : step->argv[2];
	const enum state state = state_of(s, db, from);

	see_source(s, from);
	if (has_had_deadline(s, from))
		spared_see_deadline(s, to);
	set_state(s, to_db, to, state == MAY_LAST || state == FORGOTTEN ? MAY_LAST : SETTLED);
}

/* An empty stream keeps its deadline. */
void
spared_see_step(struct spared *s, const struct step *step, unsigned db, unsigned to_db)
{
	if (s == NULL)
		return;
	if (step->deadline != DEADLINE_NONE)
		spared_see_deadline(s, step->argv[1]);
	if (step->op == OP_RESP_PERSIST)
		set_state(s, db, step->argv[1], MAY_LAST);
	else if (step->kind == STEP_REPLACE || step->kind == STEP_EXPIRE)
		set_state(s, db, step->argv[1], SETTLED);
	else if (step->kind == STEP_UPDATE && resp_row(step->op)->group != RESP_GROUP_STREAM)
		see_update(s, step, db);
	else if (step->kind == STEP_TRANSFER)
		see_transfer(s, step, db, to_db);
}
