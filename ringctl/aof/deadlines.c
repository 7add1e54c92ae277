/* ringctl/aof/deadlines.c: ends the hold on the deadlines.
 *
 * A scan can return a key twice, and its deadline must be moved only once. So all deadlines are read
 * first, into a temporary file of commands with absolute times, which is replayed afterwards.
 */
#include <errno.h>

#include "ringctl/aof/impl.h"
#include "ringctl/progress.h"
#include "ringctl/replay/target.h"

#define WORD(text) SLICE_LITERAL(text)

struct release {
	struct aof *a;
	struct target *target;
	uint32_t source_db;
	unsigned db;     /* the target's */
	uint64_t latest; /* the deadline of --max-ttl, or 0 */
	FILE *file;
	struct buffer commands; /* of one page; they go to the file once the page is complete */
};

static void
plan(struct release *r, struct slice key, const struct slice *field, uint64_t at)
{
	char text[NUMBER_U64_MAX_LEN];
	const struct slice argv[] = {field != NULL ? WORD("HPEXPIREAT") : WORD("PEXPIREAT"), key,
	    number_slice(text, at), WORD("FIELDS"), WORD("1"), field != NULL ? *field : key};

	buffer_put_command(&r->commands, argv, field != NULL ? 6 : 3);
}

static void
write_plans(struct release *r)
{
	const struct slice bytes = buffer_bytes(&r->commands);

	if (fwrite(bytes.ptr, 1, bytes.len, r->file) != bytes.len || fflush(r->file) != 0)
		die(STATUS_REFUSED, "cannot write a temporary file: %s; set TMPDIR",
		    strerror(errno));
	r->commands.len = 0;
}

static unsigned
held_in(const struct release *r, struct slice key)
{
	return aof_is_held(r->a, key) ? replay_may_expire(r->a->replay, r->source_db, key) : 0;
}

/* Whether the deadline of NAME is asked for: a field of HASH, or a key if HASH is NULL. */
static bool
is_asked(const struct release *r, const struct slice *hash, struct slice name)
{
	return hash != NULL || r->latest != 0 || (held_in(r, name) & REPLAY_KEY_EXPIRES);
}

/* AT is -1 for no deadline, and -2 for a missing key or field. */
static void
see_deadline(struct release *r, const struct slice *hash, struct slice name, int64_t at)
{
	const bool is_held = at > (int64_t)HOLD_MS && (hash != NULL || aof_is_held(r->a, name));
	const uint64_t real = is_held ? (uint64_t)at - HOLD_MS : at > 0 ? (uint64_t)at : UINT64_MAX;

	if (hash == NULL && is_held && (uint64_t)at >= sink_distant_ms(r->a->sink))
		skips_add(sink_skips(r->a->sink), SKIP_SHORTENED, r->source_db, name);
	if (hash == NULL && r->latest != 0 && real > r->latest)
		plan(r, name, NULL, r->latest);
	else if (is_held && at < INT64_MAX)
		plan(r, hash != NULL ? *hash : name, hash != NULL ? &name : NULL, real);
}

/* Returns false if a reply is missing or an error, and has then closed the connection. */
static bool
read_page(struct release *r, const struct slice *hash, struct slice names)
{
	struct target *t = r->target;
	struct session_reply reply;
	struct slice rest, name;
	bool ok;

	r->commands.len = 0;
	target_prepare(t);
	target_encode_select(&t->session.output, r->db);
	for (rest = names; slice_take_counted(&rest, &name);) {
		if (hash != NULL)
			buffer_put_command(&t->session.output,
			    (struct slice[]){
				WORD("HPEXPIRETIME"), *hash, WORD("FIELDS"), WORD("1"), name},
			    5);
		else if (is_asked(r, hash, name))
			buffer_put_command(
			    &t->session.output, (struct slice[]){WORD("PEXPIRETIME"), name}, 2);
	}
	ok = target_read(t, &reply);
	for (rest = names; ok && slice_take_counted(&rest, &name);) {
		if (!is_asked(r, hash, name))
			continue;
		ok = target_read(t, &reply) && (reply.type != '*' || target_read(t, &reply)) &&
		    reply.type == ':';
		if (ok)
			see_deadline(r, hash, name, reply.number);
	}
	if (!ok)
		session_close(&t->session);
	return ok;
}

static void
plan_page(struct release *r, const struct slice *hash, struct slice names)
{
	const uint64_t end = monotonic_ms() + 1000 * (uint64_t)r->a->o->wait;

	while (!read_page(r, hash, names)) {
		if (monotonic_ms() > end)
			die(STATUS_NO_SERVER, "cannot read the expiry of the imported keys");
		target_refresh(r->target);
	}
	write_plans(r);
}

static void
plan_fields(struct release *r, struct slice key)
{
	const struct slice type[] = {WORD("TYPE"), key};
	struct buffer names = {0};
	uint64_t cursor = 0;

	if (!slice_is(target_call(r->target, r->db, type, 2).text, "hash"))
		return;
	do {
		cursor = target_scan(r->target, r->db, &key, cursor, &names);
		plan_page(r, &key, buffer_bytes(&names));
	} while (cursor != 0);
	buffer_fini(&names);
}

static void
plan_database(struct release *r)
{
	struct buffer names = {0};
	uint64_t cursor = 0;

	target_encode_select(&r->commands, r->source_db);
	write_plans(r);
	do {
		struct slice rest, key;
		uint64_t count = 0;

		cursor = target_scan(r->target, r->db, NULL, cursor, &names);
		for (rest = buffer_bytes(&names); slice_take_counted(&rest, &key); count++)
			if (held_in(r, key) & REPLAY_FIELDS_EXPIRE)
				plan_fields(r, key);
		plan_page(r, NULL, buffer_bytes(&names));
		progress_add(count, 0);
	} while (cursor != 0);
	buffer_fini(&names);
}

static void
apply_plans(struct release *r)
{
	struct aof_cursor cursor = {fileno(r->file), 0, UINT64_MAX};
	struct aof_reader reader = {.read = aof_read, .context = &cursor};
	enum aof_result result;
	uint64_t count = 0;

	while ((result = aof_next(&reader)) == AOF_COMMAND) {
		replay_command(r->a->replay, reader.argv, reader.argc, 0);
		if (++count % 1000 == 0)
			progress_add(1000, 0);
	}
	if (result != AOF_END)
		die(STATUS_REFUSED, "cannot read a temporary file: %s", reader.why);
	replay_flush(r->a->replay);
	aof_reader_fini(&reader);
}

/* Makes DB of the target the current one. Returns false if it is not the import's. */
static bool
enter(struct release *r, unsigned db)
{
	const struct aof *a = r->a;

	r->db = db;
	r->source_db = a->o->has_redis_db ? a->first_db : db;
	if (a->o->has_redis_db)
		return a->has_db && db == a->o->redis_db;
	for (unsigned origin = 0; origin < REPLAY_DATABASES; origin++)
		if (a->databases[origin] && a->order[origin] == db)
			return true;
	return false;
}

void
aof_check_release(const struct aof *a)
{
	struct buffer names = {0};

	(void)fclose(aof_temporary_file());
	(void)target_scan(replay_target(a->replay), 0, NULL, 0, &names);
	buffer_fini(&names);
}

uint64_t
aof_release(struct aof *a)
{
	const uint32_t max_ttl = a->o->import.max_ttl;
	struct release r = {.a = a,
	    .latest = max_ttl > 0 ? realtime_ms() + max_ttl * UINT64_C(1000) : 0,
	    .file = aof_temporary_file()};
	uint64_t keys = 0;

	r.target = replay_target(a->replay);
	progress_begin("expiry");
	for (unsigned db = 0; db < REPLAY_DATABASES; db++)
		if (enter(&r, db))
			plan_database(&r);
	apply_plans(&r);
	progress_end();
	aof_drop_doubts(a);
	for (unsigned db = 0; db < REPLAY_DATABASES; db++)
		if (enter(&r, db))
			keys += (uint64_t)target_call(r.target, db, &WORD("DBSIZE"), 1).number;
	buffer_fini(&r.commands);
	(void)fclose(r.file);
	return keys;
}
