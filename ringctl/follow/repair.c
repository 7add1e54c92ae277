/* ringctl/follow/repair.c: replaces doubtful keys with their value in the source.
 *
 * One transaction reads a key and the primary's offset. The value waits until the stream has reached
 * exactly that offset, so the commands before it are overwritten, and those after it apply once.
 * Each key has its own transaction, because that of a cluster is limited to one slot.
 */
#include <inttypes.h>
#include <stdio.h>

#include "base/number.h"
#include "ringctl/follow/applier.h"
#include "ringctl/progress.h"
#include "ringctl/skips.h"
#include "ringctl/upstream/redis_client.h"

#define WIDTH_MAX    256u
#define BATCH_BYTES  ((size_t)2 << 20) /* to aim at: the primary holds the replies in its memory */
#define PASS_MS      20u               /* between two passes over the doubts */
#define NOTED_KEYS   3u                /* refused keys that are printed */
#define FAILURE_MS   200u
#define RETRY_MS     2000u /* between two attempts at keys that the target has refused */
#define RETRY_FACTOR 10u   /* and at least so many times the duration of the last attempt */

struct repair {
	uint32_t db;
	struct buffer key;
	redisReply *reply; /* of EXEC; NULL if the key could not be read */
	struct replid replid;
	uint64_t offset, expires_ms;
};

struct repairs {
	struct primary_state primary; /* that UPSTREAM is connected to */
	struct upstream upstream;
	bool is_open;
	uint32_t selected;

	struct repair batch[WIDTH_MAX];
	size_t next, count; /* of BATCH; in the order of their offsets */
	size_t width;

	size_t cursor; /* of the pass that is running */
	bool in_pass, retries;
	uint64_t began_ms, due_ms, retry_ms;
	uint64_t refusing, refused; /* keys, in this pass and in the last */
	uint64_t reported;          /* the last count that was printed */
	bool is_full;               /* a refusal in this pass was for lack of memory */
	json_t *named;              /* the keys that the user was told about */
};

struct repairs *
repairs_new(void)
{
	struct repairs *r = allocated(calloc(1, sizeof(*r)));

	r->named = allocated(json_object());
	return r;
}

static void
drop_next(struct repairs *r)
{
	struct repair *repair = &r->batch[r->next++];

	freeReplyObject(repair->reply);
	buffer_fini(&repair->key);
}

static void
disconnect(struct repairs *r)
{
	if (r->is_open)
		redis_close(&r->upstream);
	r->is_open = false;
}

void
repairs_reset(struct repairs *r)
{
	while (r->next < r->count)
		drop_next(r);
	disconnect(r);
	r->in_pass = false;
	r->refused = 0;
}

void
repairs_free(struct repairs **r)
{
	repairs_reset(*r);
	json_decref((*r)->named);
	free(*r);
	*r = NULL;
}

uint64_t
repairs_refused(const struct repairs *r)
{
	return r->refused;
}

/* ---------------------------------------------------------------- choosing keys */

static void
name_refused(struct repairs *r, uint32_t db, struct slice key, const char *why)
{
	json_t *text;

	r->refusing++;
	r->is_full |= slice_has_prefix(slice_of_string(why), "OOM");
	if (json_object_size(r->named) == NOTED_KEYS)
		return;
	text = skips_key_text(db, key);
	if (json_object_get(r->named, json_string_value(text)) == NULL) {
		(void)json_object_set_new(r->named, json_string_value(text), json_true());
		progress_note("cannot copy key %s: %s", json_string_value(text), why);
	}
	json_decref(text);
}

static void
begin_pass(struct repairs *r)
{
	r->began_ms = monotonic_ms();
	r->retries = r->refused > 0 && r->began_ms >= r->retry_ms;
	r->in_pass = true;
	r->is_full = false;
	r->cursor = r->refusing = 0;
	r->width = 1;
}

/* The count is repeated only if it has doubled, so that the lines stay few. */
static void
report_refused(struct repairs *r)
{
	char count[HUMAN_MAX];

	if (r->refused > 0 && r->refused < 2 * r->reported)
		return;
	r->reported = r->refused;
	if (r->refused > 0)
		progress_note("keys that the target refuses: %s; ringctl keeps trying them%s",
		    human_count(count, r->refused), r->is_full ? ". " TARGET_IS_FULL : "");
}

static void
end_pass(struct applier *a)
{
	struct repairs *r = a->repairs;
	const uint64_t now = monotonic_ms(), share = RETRY_FACTOR * (now - r->began_ms);

	if (r->retries || r->refused == 0)
		r->retry_ms = now + RETRY_MS + share;
	a->is_dirty |= r->refused != r->refusing;
	r->refused = r->refusing;
	r->due_ms = now + PASS_MS + (r->refused > 0 ? share / 2 : 0);
	r->in_pass = false;
	report_refused(r);
}

static void
choose_keys(struct applier *a)
{
	struct repairs *r = a->repairs;
	struct replay_doubt doubt;

	r->next = r->count = 0;
	while (r->count < r->width) {
		if (!replay_next_doubt(a->replay, &r->cursor, &doubt)) {
			if (r->count == 0)
				end_pass(a);
			return;
		}
		if (!applier_owns(a, doubt.key)) {
			shard_start_over(a->shard, "an unknown command may have changed any key");
			continue;
		}
		if (doubt.refusals > 0)
			name_refused(r, doubt.db, doubt.key, doubt.why);
		if (doubt.refusals == 0 || r->retries) {
			r->batch[r->count] = (struct repair){.db = doubt.db};
			buffer_put(&r->batch[r->count++].key, doubt.key.ptr, doubt.key.len);
		}
	}
}

/* ---------------------------------------------------------------- reading them */

static bool
connect_to_primary(struct applier *a)
{
	struct repairs *r = a->repairs;
	const struct primary_state primary = shard_primary(a->shard);

	if (r->is_open && strcmp(primary.server.name, r->primary.server.name) == 0)
		return true;
	disconnect(r);
	r->primary = primary;
	r->is_open = true;
	r->selected = 0;
	return redis_open(&r->upstream, a->shard->crew->source, &r->primary.server);
}

/* Returns the number of replies before that of EXEC. */
static unsigned
request(struct repairs *r, const struct repair *repair)
{
	const struct slice key = buffer_bytes(&repair->key);
	const bool selects = repair->db != r->selected;
	struct upstream *u = &r->upstream;
	char db[16];

	(void)snprintf(db, sizeof(db), "%" PRIu32, r->selected = repair->db);
	if (selects)
		REDIS_QUEUE(u, SLICE_LITERAL("SELECT"), slice_of_string(db));
	REDIS_QUEUE(u, SLICE_LITERAL("MULTI"));
	REDIS_QUEUE(u, SLICE_LITERAL("DUMP"), key);
	REDIS_QUEUE(u, slice_of_string(r->primary.has_expiretime ? "PEXPIRETIME" : "PTTL"), key);
	REDIS_QUEUE(u, SLICE_LITERAL("INFO"), SLICE_LITERAL("replication"));
	REDIS_QUEUE(u, SLICE_LITERAL("EXEC"));
	return 4u + selects;
}

static bool
is_usable(struct repair *repair, uint64_t ttl_base_ms)
{
	const redisReply *value, *expiry, *info;

	if (!redis_is_array(repair->reply, 3))
		return false;
	value = repair->reply->element[0];
	expiry = repair->reply->element[1];
	info = repair->reply->element[2];
	repair->expires_ms = expiry->integer < 0 ? 0 : ttl_base_ms + (uint64_t)expiry->integer;
	return (value->type == REDIS_REPLY_STRING || value->type == REDIS_REPLY_NIL) &&
	    expiry->type == REDIS_REPLY_INTEGER &&
	    replid_parse(redis_info(info, "master_replid"), &repair->replid) &&
	    number_parse_u64(redis_info(info, "master_repl_offset"), &repair->offset);
}

/* An error that passes, such as a redirection, leaves the key for the next pass. */
static bool
receive(struct applier *a, struct repair *repair, unsigned replies)
{
	struct repairs *r = a->repairs;
	struct upstream *u = &r->upstream;

	for (unsigned i = 0; i < replies; i++) {
		const redisReply *reply = redis_next(u);

		if (reply == NULL)
			return false;
		if (redis_is_error(reply, "ERR") || redis_is_error(reply, "NOPERM")) {
			json_t *key = skips_key_text(repair->db, buffer_bytes(&repair->key));

			(void)redis_reject(u, "reading it", reply);
			crew_fail(a->shard->crew, STATUS_REFUSED,
			    "%s: key %s must be copied again, but %s. The source's user needs ~* "
			    "+select +multi +exec +dump +pttl +pexpiretime",
			    r->primary.server.name, json_string_value(key), u->error);
			json_decref(key);
			return false;
		}
	}
	if ((repair->reply = redis_receive(u)) == NULL)
		return false;
	if (!is_usable(repair, r->primary.has_expiretime ? 0 : realtime_ms())) {
		freeReplyObject(repair->reply);
		repair->reply = NULL;
	}
	return true;
}

static bool
read_batch(struct applier *a)
{
	struct repairs *r = a->repairs;
	const size_t count = r->count;
	unsigned replies[WIDTH_MAX];
	size_t bytes = 0;

	if (!connect_to_primary(a))
		return false;
	for (size_t i = 0; i < count; i++)
		replies[i] = request(r, &r->batch[i]);
	for (size_t i = 0; i < count; i++) {
		if (!receive(a, &r->batch[i], replies[i]))
			return false;
		bytes += r->batch[i].reply != NULL ? r->batch[i].reply->element[0]->len : 0;
	}
	r->width = bytes > BATCH_BYTES ? 1 : r->width < WIDTH_MAX ? 4 * r->width : r->width;
	return true;
}

bool
repairs_read(struct applier *a)
{
	struct repairs *r = a->repairs;

	if (r->next < r->count || a->is_dirty || monotonic_ms() < r->due_ms)
		return false;
	if (!r->in_pass)
		begin_pass(r);
	choose_keys(a);
	if (r->count > 0 && !read_batch(a)) {
		disconnect(r);
		r->due_ms = monotonic_ms() + FAILURE_MS;
	}
	return r->count > 0;
}

/* ---------------------------------------------------------------- applying them */

/* After a failover, the same offset can stand for other writes. */
static bool
has_history(struct shard *s, const struct replid *replid)
{
	bool has;

	crew_lock(s->crew);
	has = replid_equal(&s->replid, replid);
	crew_unlock(s->crew);
	return has;
}

void
repairs_apply(struct applier *a)
{
	struct repairs *r = a->repairs;

	for (; r->next < r->count; drop_next(r)) {
		const struct repair *repair = &r->batch[r->next];

		if (repair->reply == NULL || !has_history(a->shard, &repair->replid))
			continue;
		if (repair->offset > a->offset)
			return;
		if (repair->offset < a->offset || replay_state(a->replay).in_multi ||
		    !applier_begin_writing(a))
			continue;
		replay_repair(a->replay, repair->db, buffer_bytes(&repair->key),
		    redis_text(repair->reply->element[0]), repair->expires_ms);
		a->is_dirty = true;
		a->news.repairs++;
	}
}
