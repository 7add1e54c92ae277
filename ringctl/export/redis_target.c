/* ringctl/export/redis_target.c: a live Redis, Valkey or Redis Cluster as a target; see export.h.
 *
 * Keys are written in batches. In each *round*, every open key of the batch sends the commands of its
 * step, and the replies decide its next step:
 *
 *	SET ----------------------------------------------------> DONE
 *	RESTORE --refused--> (PROBE) --> REBUILD --failed--> UNDO --^
 *
 * Every step may be repeated, so a redirect or a lost connection just costs another round.
 */
#include <stdio.h>

#include "base/number.h"
#include "ringctl/export/commands.h"
#include "ringctl/export/convert.h"
#include "ringctl/export/redis_links.h"
#include "ringctl/progress.h"

#define BATCH_KEYS   1000u
#define BATCH_BYTES  ((size_t)1 << 20)
#define RESTORE_MAX  ((size_t)32 << 20)  /* a larger payload would stall the target */
#define BULK_MAX     ((size_t)512 << 20) /* Redis closes the connection at a longer word */
#define QUICK_ROUNDS 6u                  /* before rounds begin to pause */
#define PAUSE_MS     100u

#define WORD(text) SLICE_LITERAL(text)

enum step {
	STEP_SET,
	STEP_RESTORE,
	STEP_PROBE,   /* with --existing=keep: does the key exist? */
	STEP_REBUILD, /* deletes the key, and sends the commands of commands.h */
	STEP_UNDO,    /* deletes a structure that is incomplete */
	STEP_DONE,
};

struct entry {
	struct walk_item item;
	enum rdb_version version;
	enum step step;
	struct redis_link *link;
	bool asks; /* LINK is importing the key's slot */

	/* Of the present round. */
	bool selects;      /* its first reply is that of SELECT */
	size_t awaited;    /* replies */
	redisReply *error; /* the first */
	bool exists, has_lost_pending;
};

struct redis_output {
	struct exporter *x;
	struct converter converter;
	struct redis_links links;
	bool lacks_restore, lacks_del;
	struct buffer payload;

	struct entry entries[BATCH_KEYS], *current;
	unsigned count;
	size_t used;
	char bytes[BATCH_BYTES]; /* of the entries' keys and values */
};

/* ---------------------------------------------------------------- replies */

/* After a failed SELECT, the next commands would go to another database. */
static void
take_reply(struct entry *e, redisReply *reply)
{
	if (e->selects && reply->type != REDIS_REPLY_STATUS) {
		(void)redis_reject(&e->link->upstream, "SELECT", reply);
		live_give_up(&e->link->upstream);
	}
	e->selects = false;
	e->exists |= e->step == STEP_PROBE
	    ? reply->type == REDIS_REPLY_INTEGER && reply->integer > 0
	    : e->step == STEP_SET && reply->type == REDIS_REPLY_NIL;
	e->has_lost_pending |= reply->type == REDIS_REPLY_ARRAY && reply->elements == 0;
	if (reply->type == REDIS_REPLY_ERROR && e->error == NULL)
		e->error = reply;
	else
		freeReplyObject(reply);
}

/* Returns false if the connection has failed. */
static bool
receive(struct entry *e)
{
	struct upstream *s = &e->link->upstream;
	redisReply *reply;

	for (; e->awaited > 0; e->awaited--) {
		if (s->status != STATUS_OK || (reply = redis_receive(s)) == NULL)
			return false;
		take_reply(e, reply);
	}
	return true;
}

static bool
is_any(const redisReply *error, const char *const *prefixes)
{
	while (*prefixes != NULL && !redis_is_error(error, *prefixes))
		prefixes++;
	return *prefixes != NULL;
}

#define IS_ANY(error, ...) is_any((error), (const char *const[]){__VA_ARGS__, NULL})

static enum step
step_without_restore(const struct redis_output *r)
{
	return r->x->existing == EXISTING_KEEP ? STEP_PROBE : STEP_REBUILD;
}

static void
follow_redirect(struct redis_output *r, struct entry *e, const struct url_server *to)
{
	e->link = redis_links_find(&r->links, to);
	e->asks = redis_is_error(e->error, "ASK ");
	if (!e->asks)
		r->links.owner[slot_of_key(e->item.key)] = e->link;
}

/* An error that concerns the whole server ends the export. */
static enum step
step_after_error(struct redis_output *r, struct entry *e, bool is_late)
{
	struct upstream *s = &e->link->upstream;
	const redisReply *error = e->error;
	struct url_server to;
	const bool is_redirect = redis_is_redirect(s, error, &to);
	const bool passes = is_redirect ||
	    IS_ANY(error, "TRYAGAIN", "CLUSTERDOWN", "LOADING", "BUSY ", "NOREPLICAS");

	if (passes ? is_late : IS_ANY(error, "READONLY", "MISCONF", "NOAUTH", "MASTERDOWN")) {
		(void)redis_reject(s, "a write", error);
		live_give_up(s);
	}
	if (is_redirect)
		follow_redirect(r, e, &to);
	if (passes)
		return e->step;
	if (e->step == STEP_UNDO) {
		if (!r->lacks_del)
			export_fail(r->x,
			    "%s refuses DEL, so skipped structures may be there in part",
			    s->server->name);
		r->lacks_del = true;
	} else if (IS_ANY(error, "OOM", "BUSYKEY")) {
		export_skip(r->x, IS_ANY(error, "OOM") ? SKIP_NO_MEMORY : SKIP_EXISTS, &e->item);
	} else if (e->step == STEP_RESTORE) {
		r->lacks_restore |= strcasestr(error->str, "command") != NULL;
		return step_without_restore(r);
	} else {
		live_skip_refused(r->x, s, &e->item, redis_text(error));
	}
	return e->step == STEP_REBUILD ? STEP_UNDO : STEP_DONE;
}

static enum step
step_after_success(struct redis_output *r, const struct entry *e)
{
	if (e->exists)
		export_skip(r->x, SKIP_EXISTS, &e->item);
	else if (e->step == STEP_PROBE)
		return STEP_REBUILD;
	else if (e->step != STEP_UNDO)
		r->x->exported++;
	if (e->has_lost_pending)
		export_skip(r->x, SKIP_PENDING, &e->item);
	return STEP_DONE;
}

/* ---------------------------------------------------------------- requests */

/* A large key has its batch to itself, so its replies can be taken while it is sent. */
static void
emit(void *output, const struct slice *words, size_t count)
{
	struct redis_output *r = output;
	struct entry *e = r->current;
	struct upstream *s = &e->link->upstream;

	if (s->status != STATUS_OK)
		return;
	if (e->asks)
		REDIS_QUEUE(s, WORD("ASKING"));
	redis_queue(s, words, count);
	e->awaited += e->asks ? 2 : 1;
	if (r->count == 1 && s->session.output.len >= BATCH_BYTES)
		(void)receive(e);
}

#define EMIT(r, ...)                                                                               \
	emit((r), (const struct slice[]){__VA_ARGS__},                                             \
	    sizeof((const struct slice[]){__VA_ARGS__}) / sizeof(struct slice))

/* Before Redis 6.2, SET takes only a TTL. */
static void
send_set(struct redis_output *r, const struct walk_item *item)
{
	struct slice words[6] = {WORD("SET"), item->key, item->value};
	char text[NUMBER_U64_MAX_LEN];
	size_t n = 3;

	if (item->expires_ms != 0 && r->x->release.number >= RELEASE(6, 2)) {
		words[n++] = WORD("PXAT");
		words[n++] = number_slice(text, item->expires_ms);
	} else if (item->expires_ms != 0) {
		const uint64_t now = realtime_ms();

		words[n++] = WORD("PX");
		words[n++] =
		    number_slice(text, item->expires_ms > now ? item->expires_ms - now : 1);
	}
	if (r->x->existing == EXISTING_KEEP)
		words[n++] = WORD("NX");
	emit(r, words, n);
}

static struct slice
payload_of(struct redis_output *r, const struct entry *e)
{
	const struct slice object = e->item.value;

	r->payload.len = 0;
	buffer_put(&r->payload, object.ptr, object.len);
	(void)dump_write_tail(buffer_reserve(&r->payload, DUMP_TAIL_SIZE),
	    (enum dump_version)e->version, dump_checksum(0, object));
	r->payload.len += DUMP_TAIL_SIZE;
	return buffer_bytes(&r->payload);
}

static void
send_restore(struct redis_output *r, const struct entry *e)
{
	char text[NUMBER_U64_MAX_LEN];
	const struct slice words[] = {WORD("RESTORE"), e->item.key,
	    number_slice(text, e->item.expires_ms), payload_of(r, e), WORD("ABSTTL"),
	    WORD("REPLACE")};

	emit(r, words, r->x->existing == EXISTING_KEEP ? 5 : 6);
}

static void
send_step(struct redis_output *r, struct entry *e)
{
	const unsigned database = r->x->has_database ? r->x->target_database : e->item.database;
	char text[NUMBER_U64_MAX_LEN];

	r->current = e;
	e->exists = e->has_lost_pending = false;
	e->awaited = e->selects = e->link->database != database;
	if (e->selects)
		REDIS_QUEUE(&e->link->upstream, WORD("SELECT"), number_slice(text, database));
	e->link->database = database;
	if (e->step == STEP_SET)
		send_set(r, &e->item);
	else if (e->step == STEP_RESTORE)
		send_restore(r, e);
	else
		EMIT(r, e->step == STEP_PROBE ? WORD("EXISTS") : WORD("DEL"), e->item.key);
	if (e->step != STEP_REBUILD)
		return;
	commands_rebuild(&e->item, r->x->release, emit, r);
	if (e->item.expires_ms != 0)
		EMIT(r, WORD("PEXPIREAT"), e->item.key, number_slice(text, e->item.expires_ms));
}

/* ---------------------------------------------------------------- batches */

/* Returns whether keys are still open. */
static bool
run_round(struct redis_output *r, bool is_late)
{
	struct entry *const end = r->entries + r->count;
	bool is_open = false;

	for (struct entry *e = r->entries; e < end; e++)
		if (e->step != STEP_DONE)
			send_step(r, e);
	for (struct entry *e = r->entries; e < end; e++)
		(void)receive(e);
	for (struct entry *e = r->entries; e < end; e++) {
		if (e->step != STEP_DONE && e->awaited == 0)
			e->step = e->error != NULL ? step_after_error(r, e, is_late)
						   : step_after_success(r, e);
		freeReplyObject(e->error);
		e->error = NULL;
		is_open |= e->step != STEP_DONE;
	}
	for (struct redis_link *link = r->links.first; link != NULL; link = link->next) {
		if (link->upstream.status != STATUS_OK && is_late)
			live_give_up(&link->upstream);
		if (link->upstream.status != STATUS_OK)
			redis_links_reopen(&r->links, link);
	}
	return is_open;
}

static void
flush(void *target)
{
	struct redis_output *r = target;
	const uint64_t deadline = monotonic_ms() + 1000 * (uint64_t)r->x->o->wait;

	for (unsigned i = 0; run_round(r, i >= QUICK_ROUNDS && monotonic_ms() > deadline); i++)
		if (i >= QUICK_ROUNDS)
			rest(PAUSE_MS);
	r->count = 0;
	r->used = 0;
	buffer_reset(&r->payload, BATCH_BYTES);
}

static struct slice
keep(struct redis_output *r, struct slice bytes)
{
	const char *copy = memcpy(r->bytes + r->used, bytes.ptr, bytes.len);

	r->used += bytes.len;
	return slice_of(copy, bytes.len);
}

static void
queue(struct redis_output *r, const struct walk_item *item, enum rdb_version version)
{
	const size_t size = item->key.len + item->value.len;
	struct entry *e;

	if (r->count == BATCH_KEYS || size > BATCH_BYTES - r->used)
		flush(r);
	e = &r->entries[r->count++];
	*e = (struct entry){.item = *item,
	    .version = version,
	    .step = item->kind == WALK_STRING ? STEP_SET : STEP_RESTORE,
	    .link = redis_links_owner(&r->links, item->key)};
	if (e->step == STEP_RESTORE && (r->lacks_restore || item->value.len > RESTORE_MAX))
		e->step = step_without_restore(r);
	if (size > BATCH_BYTES) {
		flush(r);
	} else {
		e->item.key = keep(r, item->key);
		e->item.value = keep(r, item->value);
	}
}

/* ---------------------------------------------------------------- the target */

static void
put(void *target, const struct walk_item *original)
{
	struct redis_output *r = target;
	struct walk_item item = *original;
	enum rdb_version version;

	if (!r->x->has_database && !redis_links_admit(&r->links, item.database))
		export_skip(r->x, SKIP_NO_DATABASE, &item);
	else if (item.kind == WALK_STRING && item.value.len > BULK_MAX)
		export_skip(r->x, SKIP_TOO_LARGE, &item);
	else if (!convert(&r->converter, &item, &version))
		return;
	else if (r->x->o->dry_run)
		r->x->exported++;
	else
		queue(r, &item, version);
}

/* Returns whether LINK has the library now. */
static bool
load_library(struct redis_output *r, struct redis_link *link, struct slice name, struct slice code)
{
	const bool replaces =
	    r->x->existing == EXISTING_FLUSH || r->x->existing == EXISTING_REPLACE;
	const struct slice words[] = {
	    WORD("FUNCTION"), WORD("LOAD"), replaces ? WORD("REPLACE") : code, code};
	char text[SESSION_QUOTE_MAX];
	const redisReply *reply;

	redis_queue(&link->upstream, words, replaces ? 4 : 3);
	if ((reply = redis_next(&link->upstream)) == NULL)
		live_give_up(&link->upstream);
	if (redis_is_error(reply, "ERR Library '"))
		progress_note("%s keeps its own library %.*s; --existing=replace would replace it",
		    link->server.name, (int)name.len, name.ptr);
	else if (reply->type == REDIS_REPLY_ERROR)
		export_fail(r->x, "%s refused the library %.*s: %s", link->server.name,
		    (int)name.len, name.ptr, session_quote(text, redis_text(reply)));
	return reply->type != REDIS_REPLY_ERROR;
}

static void
put_library(void *target, struct slice name, struct slice code)
{
	struct redis_output *r = target;
	bool is_loaded = true;

	if (r->x->release.number < RELEASE(7, 0)) {
		skips_add(r->x->skips, SKIP_LIBRARY, 0, name);
		return;
	}
	for (struct redis_link *link = r->links.first; link != NULL; link = link->next)
		is_loaded &= r->x->o->dry_run || load_library(r, link, name, code);
	r->x->libraries += is_loaded;
}

static void *
open_redis(struct exporter *x)
{
	struct redis_output *r = allocated(calloc(1, sizeof(*r)));

	r->x = r->converter.x = x;
	redis_links_init(&r->links, x);
	return r;
}

static void
begin(void *target)
{
	struct redis_output *r = target;

	if (r->x->existing == EXISTING_FLUSH)
		redis_links_flush(&r->links);
}

static void
close_redis(void *target)
{
	struct redis_output *r = target;

	redis_links_fini(&r->links);
	converter_fini(&r->converter);
	buffer_fini(&r->payload);
	free(r);
}

const struct target_type redis_target = {.open = open_redis,
    .begin = begin,
    .put = put,
    .put_library = put_library,
    .flush = flush,
    .close = close_redis};
