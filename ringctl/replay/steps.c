/* ringctl/replay/steps.c: queues the steps that have keys, with the guards against early expiry.
 *
 * A replica lets nothing expire until its primary says so, but the target does. A step that depends
 * on a key's old state is therefore guarded if the key may have a deadline. If that is far away,
 * the batch only has to end before it. Otherwise a PTTL precedes the step, and must find a key that
 * outlives the batch. The fields of a hash are guarded in the same way, with HPTTL.
 */
#include "proto/resp/keys.h"
#include "ringctl/replay/impl.h"

#define NEAR_MS       15000u
#define CLOCK_SKEW_MS 2000u
#define READS_WRITES  (USE_READS | USE_WRITES)

static void
probe(struct replay *r, unsigned db, struct slice key, enum batch_check check)
{
	pipeline_add(&r->pipeline, db, (struct slice[]){SLICE_LITERAL("PTTL"), key}, 2, check);
	pipeline_add_key(&r->pipeline, db, key, READS_WRITES);
}

/* Returns what is known about the deadlines of KEY. */
static struct deadline
guard(struct replay *r, unsigned db, struct slice key)
{
	const struct deadline deadline = expiries_get(&r->expiries, key_hash(db, key));

	if (r->is_log || deadline.at == DEADLINE_NONE)
		return deadline;
	if (deadline.at > realtime_ms() + NEAR_MS)
		pipeline_require_end_by(&r->pipeline, deadline.at - CLOCK_SKEW_MS);
	else
		probe(r, db, key, CHECK_OUTLIVES);
	return deadline;
}

static void
guard_fields(struct replay *r, unsigned db, const struct step *step)
{
	struct slice *argv = allocated(calloc((size_t)step->field_count + 4, sizeof(*argv)));
	char count[NUMBER_U64_MAX_LEN];

	argv[0] = SLICE_LITERAL("HPTTL");
	argv[1] = step->argv[1];
	argv[2] = SLICE_LITERAL("FIELDS");
	argv[3] = number_slice(count, step->field_count);
	memcpy(argv + 4, step->argv + step->fields, step->field_count * sizeof(*argv));
	pipeline_add(&r->pipeline, db, argv, step->field_count + 4, CHECK_OUTLIVES);
	pipeline_add_key(&r->pipeline, db, step->argv[1], READS_WRITES);
	free(argv);
}

static void
set_deadline(struct replay *r, unsigned db, struct slice key, struct deadline deadline)
{
	expiries_set(&r->expiries, key_hash(db, key), deadline);
	pipeline_set_deadline(&r->pipeline, deadline.at);
}

static void
fail_key(struct replay *r, unsigned db, struct slice key, const char *why)
{
	pipeline_add_failure(&r->pipeline, why);
	pipeline_add_key(&r->pipeline, db, key, READS_WRITES);
}

/* ---------------------------------------------------------------- kinds of step */

static void
replace(struct replay *r, unsigned db, const struct step *step)
{
	pipeline_add(&r->pipeline, db, step->argv, step->argc,
	    r->is_repairing ? CHECK_REPAIR : CHECK_NOTHING);
	pipeline_add_key(&r->pipeline, db, step->argv[1], USE_WRITES);
	set_deadline(r, db, step->argv[1], (struct deadline){step->deadline, step->sets_fields});
}

/* The reply shows whether the key was there, so it needs no guard. */
static void
expire(struct replay *r, unsigned db, const struct step *step)
{
	const struct slice key = step->argv[1];
	const bool has_fields = expiries_get(&r->expiries, key_hash(db, key)).has_fields;

	pipeline_add(
	    &r->pipeline, db, step->argv, step->argc, r->is_log ? CHECK_NOTHING : CHECK_NOT_ZERO);
	pipeline_add_key(&r->pipeline, db, key, READS_WRITES);
	set_deadline(r, db, key, (struct deadline){step->deadline, has_fields});
}

static unsigned
use_of(const struct step *step, uint32_t i)
{
	const struct resp_row *row = resp_row(step->op);

	if (!resp_row_writes_key(row, i))
		return USE_READS;
	if (step->op != OP_RESP_PFMERGE &&
	    ((row->flags & RESP_STORES) || row->last == RESP_STORE_OPTION))
		return USE_WRITES;
	return READS_WRITES;
}

/* A hash whose last field has expired early is gone with its own deadline, which shows afterwards. */
static void
update(struct replay *r, unsigned db, const struct step *step)
{
	const struct resp_row *row = resp_row(step->op);
	const struct resp_keys keys = resp_row_keys(row, step->argv, step->argc);
	const struct slice first = step->argv[keys.first];
	struct deadline known = {0};

	for (uint32_t i = 0; i < keys.count; i++)
		if (use_of(step, i) & USE_READS)
			known = guard(r, db, step->argv[resp_keys_index(row, keys, i)]);
	if (!r->is_log && known.has_fields && step->field_count > 0)
		guard_fields(r, db, step);
	pipeline_add(&r->pipeline, db, step->argv, step->argc, CHECK_NOTHING);
	for (uint32_t i = 0; i < keys.count; i++)
		if (use_of(step, i) != USE_WRITES)
			pipeline_add_key(&r->pipeline, db,
			    step->argv[resp_keys_index(row, keys, i)], use_of(step, i));
	/* A destination comes last, because it may also be a source that has a deadline. */
	for (uint32_t i = 0; i < keys.count; i++) {
		const struct slice key = step->argv[resp_keys_index(row, keys, i)];

		if (use_of(step, i) != USE_WRITES)
			continue;
		pipeline_add_key(&r->pipeline, db, key, USE_WRITES);
		set_deadline(r, db, key, (struct deadline){0});
	}
	if (keys.count > 1)
		return;
	if (step->sets_fields)
		set_deadline(r, db, first, (struct deadline){known.at, true});
	if (!r->is_log && known.has_fields && known.at != DEADLINE_NONE)
		probe(r, db, first, CHECK_HAS_TTL);
}

/* The patterns of SORT read keys that no guard covers. */
static void
doubt_patterns(struct replay *r, unsigned db, const struct step *step)
{
	const struct resp_row *row = resp_row(step->op);
	const struct resp_keys keys = resp_row_keys(row, step->argv, step->argc);

	for (uint32_t i = 2; i < step->argc && keys.count == 2; i++)
		if (resp_word_is(step->argv[i], "by") || resp_word_is(step->argv[i], "get"))
			fail_key(r, db, step->argv[resp_keys_index(row, keys, 1)],
			    "SORT computed it from keys that may have expired");
}

static void
transfer_within(struct replay *r, unsigned db, unsigned to_db, const struct step *step)
{
	const struct slice from = step->argv[1], to = step->argv[step->argc - 1];
	const struct deadline deadline = expiries_get(&r->expiries, key_hash(db, from));
	char text[NUMBER_U64_MAX_LEN];
	const struct slice number = number_slice(text, to_db);
	const struct slice move[] = {step->argv[0], from, number};
	const struct slice copy[] = {
	    step->argv[0], from, to, SLICE_LITERAL("DB"), number, SLICE_LITERAL("REPLACE")};

	if (step->op == OP_RESP_COPY)
		pipeline_add(&r->pipeline, db, copy, 6, CHECK_NOT_ZERO);
	else
		pipeline_add(&r->pipeline, db, step->op == OP_RESP_MOVE ? move : step->argv, 3,
		    CHECK_NOT_ZERO);
	pipeline_add_key(
	    &r->pipeline, db, from, step->op == OP_RESP_COPY ? USE_READS : READS_WRITES);
	pipeline_add_key(&r->pipeline, to_db, to, USE_WRITES);
	if (step->op != OP_RESP_COPY)
		set_deadline(r, db, from, (struct deadline){0});
	set_deadline(r, to_db, to, deadline);
	/* Even if the source was evicted, it is known to be gone now. */
	if (r->pipeline.evicted != NULL && step->op != OP_RESP_COPY &&
	    (db != to_db || !slice_equal(from, to)))
		replace(r, db,
		    &(struct step){
			.argv = (struct slice[]){SLICE_LITERAL("DEL"), from}, .argc = 2});
}

/* A missing source shows in the reply, so it needs no guard. */
static void
transfer(struct replay *r, unsigned db, const struct step *step)
{
	const unsigned to_db =
	    step->destination_db < 0 ? db : replay_enter(r, (uint32_t)step->destination_db);
	const struct slice del[] = {SLICE_LITERAL("DEL"), step->argv[1]};

	if (db != NO_DATABASE && to_db != NO_DATABASE)
		transfer_within(r, db, to_db, step);
	else if (to_db != NO_DATABASE)
		fail_key(r, to_db, step->argv[step->argc - 1],
		    "it came from a database that is not imported");
	else if (db != NO_DATABASE && step->op == OP_RESP_MOVE)
		replace(r, db, &(struct step){.argv = del, .argc = 2});
}

void
replay_see_script(struct replay *r, struct slice text)
{
	static const char *const words[] = {
	    "expire", "setex", "ttl", "'ex", "\"ex", "'px", "\"px", "restore", "rename", "move"};

	for (; text.len > 0 && !r->scripts_use_expiry; slice_advance(&text, 1))
		for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++)
			if (text.len >= strlen(words[i]) &&
			    resp_word_is(slice_of(text.ptr, strlen(words[i])), words[i]))
				r->scripts_use_expiry = true;
}

/* A script's deadlines are neither known nor held back, so a script with any leaves doubts. */
static void
script(struct replay *r, unsigned db, const struct step *step)
{
	const struct resp_row *row = resp_row(step->op);
	const struct resp_keys keys = resp_row_keys(row, step->argv, step->argc);
	const struct slice *key = step->argv + keys.first;

	if (step->op == OP_RESP_EVAL)
		replay_see_script(r, step->argv[1]);
	pipeline_add(&r->pipeline, db, step->argv, step->argc, CHECK_SCRIPT);
	for (uint32_t i = 0; i < keys.count; i++)
		pipeline_add_key(&r->pipeline, db, key[i], READS_WRITES);
	for (uint32_t i = 0; i < keys.count && (!r->is_log || r->scripts_use_expiry); i++)
		fail_key(r, db, key[i],
		    "the source logged a script instead of its effects, and it may depend on expiry");
	if (keys.count == 0 && r->scripts_use_expiry)
		replay_lose(r,
		    "the source sent a script without keys instead of its effects; "
		    "set lua-replicate-commands to yes");
}

static void
unknown(struct replay *r, unsigned db, const struct step *step)
{
	char name[SESSION_QUOTE_MAX], why[SESSION_QUOTE_MAX + 64];

	(void)snprintf(why, sizeof(why), "the target cannot apply this form of %s",
	    session_quote(name, step->argv[0]));
	if (step->argc < 2 || resp_word_is(step->argv[0], "trimslots") ||
	    resp_word_is(step->argv[0], "sflush"))
		replay_lose(r, "%s", why);
	else
		fail_key(r, db, step->argv[1], why);
}

void
replay_step(void *replay, const struct step *step)
{
	struct replay *r = replay;
	const unsigned db = step->kind != STEP_GLOBAL ? replay_enter(r, r->db) : NO_DATABASE;

	if (db != NO_DATABASE && step->deadline != DEADLINE_NONE)
		replay_show_deadline(r, r->db, step->argv[1], step->deadline);
	if (step->kind == STEP_GLOBAL)
		replay_global(r, step);
	else if (step->kind == STEP_TRANSFER)
		transfer(r, db, step);
	else if (db == NO_DATABASE)
		return;
	else if (step->kind == STEP_REPLACE)
		replace(r, db, step);
	else if (step->kind == STEP_EXPIRE)
		expire(r, db, step);
	else if (step->kind == STEP_UPDATE)
		update(r, db, step);
	else if (step->kind == STEP_SCRIPT)
		script(r, db, step);
	else if (!r->is_log || !replay_delete_entries(r, db, step))
		unknown(r, db, step);
	if (step->op == OP_RESP_SORT && !r->is_log)
		doubt_patterns(r, db, step);
	pipeline_pump(&r->pipeline);
}
