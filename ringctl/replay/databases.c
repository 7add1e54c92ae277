/* ringctl/replay/databases.c: which databases are the import's own, and the commands without keys. */
#include <pthread.h>
#include <stdatomic.h>

#include "cluster/slot.h"
#include "proto/resp/table.h"
#include "ringctl/progress.h"
#include "ringctl/replay/impl.h"

/* The databases of the target that any replayer has reserved. The lock is held from the check that
 * a database is empty to its entry here, so that no other replayer writes in between. */
static pthread_mutex_t claims_lock = PTHREAD_MUTEX_INITIALIZER;
static bool claims[REPLAY_DATABASES];

/* Whether the target's libraries are the import's own. */
static atomic_bool has_claimed_functions;

uint32_t
replay_target_db(const struct replay *r, uint32_t db)
{
	if (r->settings.has_database && db != r->settings.database)
		return NO_DATABASE;
	if (r->o->has_redis_db)
		return r->o->redis_db;
	return db < REPLAY_DATABASES ? r->order[db] : db;
}

/* DBSIZE also counts flushed and expired keys until the target has freed them. */
static bool
is_empty(struct target *t, unsigned db)
{
	struct buffer page = {0};
	uint64_t cursor = 0;
	bool has_keys;

	if (target_call(t, db, &SLICE_LITERAL("DBSIZE"), 1).number == 0)
		return true;
	do
		cursor = target_scan(t, db, NULL, cursor, &page);
	while (!(has_keys = page.len > 0) && cursor != 0);
	buffer_fini(&page);
	return !has_keys;
}

static bool
claim(struct replay *r, uint32_t source_db, bool may_have_keys)
{
	const uint32_t db = replay_target_db(r, source_db);
	char text[NUMBER_U64_MAX_LEN];

	if (db == NO_DATABASE || (db < REPLAY_DATABASES && r->claimed[db]))
		return true;
	if (!fleet_has_database(r->o, db))
		die(STATUS_REFUSED,
		    "the source uses database %u, but the target has only the databases 0 to %u; " MORE_DATABASES,
		    db, fleet_databases(r->o) - 1);
	pipeline_flush(&r->pipeline);
	/* The target may refuse it, and the command behind a pipelined SELECT would still run. */
	if (key_db_is_high(db) && db > r->pipeline.target.highest_db) {
		(void)target_call(&r->pipeline.target, 0,
		    (struct slice[]){SLICE_LITERAL("SELECT"), number_slice(text, db)}, 2);
		r->pipeline.target.highest_db = db;
	}
	(void)pthread_mutex_lock(&claims_lock);
	if (may_have_keys || claims[db] || is_empty(&r->pipeline.target, db))
		claims[db] = true;
	r->claimed[db] = claims[db];
	(void)pthread_mutex_unlock(&claims_lock);
	return r->claimed[db];
}

bool
replay_claim(struct replay *r, uint32_t db)
{
	return claim(r, db, false);
}

void
replay_adopt(struct replay *r, uint32_t db)
{
	(void)claim(r, db, true);
}

uint32_t
replay_enter(struct replay *r, uint32_t db)
{
	if (!replay_claim(r, db))
		die(STATUS_REFUSED,
		    "the source writes to database %u, but the target has keys of its own there. "
		    "The import is incomplete",
		    replay_target_db(r, db));
	return replay_target_db(r, db);
}

/* ---------------------------------------------------------------- flushes */

void
replay_set_slots(struct replay *r, const uint8_t slots[REPLAY_SLOT_BYTES])
{
	r->has_slots = slots != NULL;
	if (slots != NULL)
		memcpy(r->slots, slots, sizeof(r->slots));
}

static bool
is_within_slots(const struct replay *r, struct slice key)
{
	const unsigned slot = slot_of_key(key);

	return !r->has_slots || (r->slots[slot / 8] >> slot % 8 & 1);
}

struct flush {
	const struct replay *r;
	unsigned db;
};

static bool
is_flushed(void *context, const struct doubt *doubt)
{
	const struct flush *flush = context;

	return doubt->db == flush->db && is_within_slots(flush->r, doubt->key);
}

static void
delete_within_slots(struct replay *r, unsigned db)
{
	struct buffer page = {0};
	uint64_t cursor = 0;

	do {
		struct slice names, del[] = {SLICE_LITERAL("DEL"), {0}};

		cursor = target_scan(&r->pipeline.target, db, NULL, cursor, &page);
		for (names = buffer_bytes(&page); slice_take_counted(&names, &del[1]);) {
			if (!is_within_slots(r, del[1]))
				continue;
			pipeline_add(&r->pipeline, db, del, 2, CHECK_NOTHING);
			pipeline_add_key(&r->pipeline, db, del[1], USE_WRITES);
		}
		pipeline_flush(&r->pipeline);
	} while (cursor != 0);
	buffer_fini(&page);
}

/* The deadlines of the keys stay known, which costs at most a needless doubt. */
void
replay_wipe(struct replay *r, unsigned first, unsigned end)
{
	pipeline_flush(&r->pipeline);
	(void)pthread_mutex_lock(&claims_lock);
	memcpy(r->claimed, claims, sizeof(claims));
	(void)pthread_mutex_unlock(&claims_lock);
	for (unsigned db = first; db < end; db++) {
		if (!r->claimed[db])
			continue;
		doubts_remove_if(&r->pipeline.doubts, is_flushed, &(struct flush){r, db});
		if (r->has_slots || fleet_forbids_flush(&r->pipeline.target.fleet))
			delete_within_slots(r, db);
		else
			(void)target_call(&r->pipeline.target, db, &SLICE_LITERAL("FLUSHDB"), 1);
		if (r->pipeline.evicted != NULL)
			evicted_flush(r->pipeline.evicted, db);
	}
}

static void
swap(struct replay *r, const struct step *step)
{
	uint32_t a, b;
	uint16_t first;

	if (!number_parse_u32(step->argv[1], &a) || !number_parse_u32(step->argv[2], &b) ||
	    a == b ||
	    (replay_target_db(r, a) == NO_DATABASE && replay_target_db(r, b) == NO_DATABASE))
		return;
	if (r->settings.order == NULL || a >= REPLAY_DATABASES || b >= REPLAY_DATABASES) {
		replay_lose(r, "the source has swapped the databases %u and %u", a, b);
		return;
	}
	first = r->order[a];
	r->order[a] = r->order[b];
	r->order[b] = first;
}

/* ---------------------------------------------------------------- functions and scripts */

/* Sends a command once. Returns false if the connection has broken. */
static bool
ask(struct replay *r, const struct slice *argv, uint32_t argc, struct session_reply *reply)
{
	struct target *t = &r->pipeline.target;

	pipeline_flush(&r->pipeline);
	target_prepare(t);
	buffer_put_command(&t->session.output, argv, argc);
	return target_read(t, reply) && target_skip(t, reply);
}

void
replay_adopt_functions(void)
{
	atomic_store(&has_claimed_functions, true);
}

bool
replay_lacks_functions(struct replay *r)
{
	struct target *t = &r->pipeline.target;
	struct slice line;
	bool lacks;

	if (atomic_load(&has_claimed_functions))
		return true;
	/* A refusal must not end the program here, and a long reply is of no interest. */
	buffer_put_command(&t->session.output,
	    (struct slice[]){SLICE_LITERAL("FUNCTION"), SLICE_LITERAL("LIST")}, 2);
	if (!session_line(&t->session, &line))
		return false;
	lacks = slice_is(line, "*0");
	if (lacks)
		replay_adopt_functions();
	else if (!slice_has_prefix(line, "-"))
		session_close(&t->session);
	return lacks;
}

/* Each primary of a cluster sends the same commands. The target's own libraries are never changed. */
static void
apply_function(struct replay *r, const struct step *step)
{
	const struct slice code = step->argv[step->argc - 1];
	const struct slice load[] = {step->argv[0], step->argv[1],
	    r->owns_functions ? SLICE_LITERAL("REPLACE") : code, code};
	const bool is_load = step->op == OP_RESP_FUNCTION_LOAD;
	const char *why = NULL;
	char text[SESSION_QUOTE_MAX];
	struct session_reply reply;

	if (!r->owns_functions && !is_load)
		why = "the target has libraries of its own, or runs without --scripts";
	else if (step->op == OP_RESP_FUNCTION_DELETE && r->refused_functions > 0 && !r->is_log)
		replay_lose(r, "the source may have deleted a library that the target refused");
	else if (!ask(r, is_load ? load : step->argv, is_load ? 3u + r->owns_functions : step->argc,
		     &reply))
		why = "the connection to the target broke";
	else if (reply.type == '-' && !slice_has_prefix(reply.text, "ERR Library not found"))
		why = session_quote(text, reply.text);
	else if (step->op == OP_RESP_FUNCTION_FLUSH)
		r->refused_functions = 0;
	if (why != NULL && r->refused_functions++ < 10)
		progress_note("a FUNCTION command was not applied: %s", why);
}

void
replay_global(struct replay *r, const struct step *step)
{
	const uint32_t db = replay_target_db(r, r->db);
	struct session_reply reply;

	if (step->op == OP_RESP_FLUSHALL) {
		replay_wipe(r, 0, REPLAY_DATABASES);
	} else if (step->op == OP_RESP_FLUSHDB) {
		replay_wipe(r, db, db < REPLAY_DATABASES ? db + 1 : db);
	} else if (step->op == OP_RESP_SWAPDB) {
		swap(r, step);
	} else if (step->op == OP_RESP_SCRIPT_LOAD) {
		/* If it fails, so does an EVALSHA that needs it. */
		replay_see_script(r, step->argv[2]);
		(void)ask(r, step->argv, step->argc, &reply);
	} else {
		apply_function(r, step);
	}
}
