/* ringctl/export/memcached.c: a pool of memcached servers as a target; see export.h.
 *
 * Items go out with `set` or `add`, which every release has. Only a key that these cannot carry needs
 * `ms`. A batch's replies are small enough for the socket's buffer, so sending never waits for them.
 */
#include <inttypes.h>

#include "base/number.h"
#include "cluster/sharding.h"
#include "ringctl/export/export.h"
#include "ringctl/key_text.h"
#include "ringctl/upstream/source.h"

#define BATCH_ITEMS      500u
#define SEND_BYTES       ((size_t)256 << 10)
#define STATS_MAX        10000u         /* lines */
#define RELATIVE_TTL_MAX (30u * 86400u) /* memcached takes more for a Unix time */

struct member {
	struct url_server server;
	struct upstream upstream;
	struct buffer keys; /* counted: those that await a reply */
	unsigned awaited;
	uint64_t evicted; /* before the export */
};

struct memcached_output {
	struct exporter *x;
	struct sharding *sharding; /* NULL for one server */
	unsigned count;
	struct member members[SHARDING_SERVERS_MAX];
};

/* ---------------------------------------------------------------- single requests */

/* Sends what is queued, and dies unless the reply is EXPECTED. */
static void
expect(struct upstream *s, const char *expected, const char *failure)
{
	struct slice line;

	if (!session_line(&s->session, &line) ||
	    (!slice_is(line, expected) && !upstream_reject(s, failure, line)))
		live_refuse(s);
}

/* Leaves *VALUE as it is if the server, or a proxy, has no such statistic. */
static bool
read_statistic(struct upstream *s, const char *name, uint64_t *value)
{
	struct slice line;

	upstream_write(s, SLICE_LITERAL("stats\r\n"));
	for (unsigned i = 0; i < STATS_MAX && session_line(&s->session, &line); i++) {
		if (!slice_take_prefix(&line, "STAT "))
			return true;
		if (slice_is(slice_take_until(&line, ' '), name))
			(void)number_parse_u64(line, value);
	}
	return upstream_fail(s, STATUS_REFUSED, "the reply to stats does not end");
}

static void
check_other(const struct exporter *x, struct upstream *s)
{
	char key[LIVE_PROBE_MAX];
	struct slice line;
	bool is_itself;

	live_name_probe(key);
	upstream_printf(s, "set %s 0 60 0\r\n\r\n", key);
	expect(s, "STORED", "the server did not store a probe key");
	is_itself = live_sees_probe(x, key);
	upstream_printf(s, "delete %s\r\n", key);
	if (!session_line(&s->session, &line))
		live_refuse(s);
	if (is_itself)
		live_refuse_itself(s);
}

/* ---------------------------------------------------------------- the pool */

static void
read_pool(struct memcached_output *m)
{
	const char *hash = option_text(m->x->o, OPTION_TARGET_HASH);
	struct url url = m->x->settings.url;
	char error[SHARDING_ERROR_MAX];
	struct buffer list = {0};
	struct url_server server = {0};

	while (url_next_server(&url, &server)) {
		if (m->count == SHARDING_SERVERS_MAX)
			die(STATUS_USAGE, "a pool has at most %u servers", SHARDING_SERVERS_MAX);
		m->members[m->count++].server = server;
		buffer_put(&list, server.name, strlen(server.name));
		buffer_put(&list, url.servers.len > 0 ? "," : "", 1);
	}
	if (m->count > 1 && hash == NULL)
		die(STATUS_USAGE,
		    "a pool of several servers requires --target-hash, so that the clients find their "
		    "keys; it takes the names of ringcached --warm-hash");
	buffer_put(&list, "", 1);
	if (hash != NULL && (m->sharding = sharding_new(list.data, hash, error)) == NULL)
		die(STATUS_USAGE, "--target-hash: %s", error);
	buffer_fini(&list);
}

static void *
open_memcached(struct exporter *x)
{
	struct memcached_output *m = allocated(calloc(1, sizeof(*m)));
	uint64_t total = 0;

	m->x = x;
	read_pool(m);
	for (struct member *p = m->members; p < m->members + m->count; p++) {
		struct upstream *s = &p->upstream;
		uint64_t keys = UINT64_MAX;

		if (!memcached_source.open(s, &x->settings, &p->server) ||
		    !read_statistic(s, "curr_items", &keys) ||
		    !read_statistic(s, "evictions", &p->evicted))
			live_refuse(s);
		if (keys == UINT64_MAX && x->existing == EXISTING_REFUSE)
			die(STATUS_REFUSED,
			    "%s does not report whether it is empty; use --existing=flush, replace or keep",
			    p->server.name);
		total += keys != UINT64_MAX ? keys : 0;
		if (!x->o->dry_run)
			check_other(x, s);
	}
	live_check_existing(x, total);
	return m;
}

static void
begin(void *target)
{
	struct memcached_output *m = target;

	for (unsigned i = 0; i < m->count && m->x->existing == EXISTING_FLUSH; i++) {
		upstream_write(&m->members[i].upstream, SLICE_LITERAL("flush_all\r\n"));
		expect(&m->members[i].upstream, "OK", "flush_all failed");
	}
}

static void
close_memcached(void *target)
{
	struct memcached_output *m = target;

	for (struct member *p = m->members; p < m->members + m->count; p++) {
		uint64_t evicted = 0;

		if (!read_statistic(&p->upstream, "evictions", &evicted))
			live_give_up(&p->upstream);
		m->x->evicted += evicted > p->evicted ? evicted - p->evicted : 0;
		memcached_source.close(&p->upstream);
		buffer_fini(&p->keys);
	}
	if (m->sharding != NULL)
		sharding_free(&m->sharding);
	free(m);
}

/* ---------------------------------------------------------------- items */

/* After any other error, memcached takes the value for commands, and the replies are out of step. */
static void
take_replies(struct exporter *x, struct member *p)
{
	struct walk_item item = {.database = x->database};
	struct slice keys = buffer_bytes(&p->keys), line;
	struct upstream *s = &p->upstream;

	while (slice_take_counted(&keys, &item.key)) {
		if (!session_line(&s->session, &line))
			live_give_up(s);
		if (slice_is(line, "STORED") || slice_has_prefix(line, "HD"))
			x->exported++;
		else if (slice_is(line, "NOT_STORED") || slice_has_prefix(line, "NS"))
			export_skip(x, SKIP_EXISTS, &item);
		else if (slice_has_prefix(line, "SERVER_ERROR object too large"))
			export_skip(x, SKIP_TOO_LARGE, &item);
		else if (slice_has_prefix(line, "SERVER_ERROR out of memory"))
			export_skip(x, SKIP_NO_MEMORY, &item);
		else if (slice_has_prefix(line, "SERVER_ERROR"))
			live_skip_refused(x, s, &item, line);
		else if (!upstream_reject(s, "unexpected reply to a write", line))
			live_give_up(s);
	}
	p->keys.len = p->awaited = 0;
}

static void
flush(void *target)
{
	struct memcached_output *m = target;

	for (unsigned i = 0; i < m->count; i++)
		take_replies(m->x, &m->members[i]);
}

/* Rounds down, so that no item outlives its original. Returns false if less than a second is left. */
static bool
exptime_of(const struct walk_item *item, uint64_t *exptime)
{
	const uint64_t now = realtime_ms(), at = item->expires_ms / 1000;

	*exptime = item->expires_ms > now ? (item->expires_ms - now) / 1000 : 0;
	if (*exptime > RELATIVE_TTL_MAX)
		*exptime = at < INT32_MAX ? at : INT32_MAX;
	return *exptime > 0 || item->expires_ms == 0;
}

static void
queue(struct exporter *x, struct member *p, const struct walk_item *item, uint64_t exptime)
{
	const bool keeps = x->existing == EXISTING_KEEP;
	struct upstream *s = &p->upstream;
	char text[KEY_META_MAX];

	if (key_needs_base64(item->key)) {
		struct slice key = key_for_meta(text, item->key);

		key = slice_take_until(&key, ' ');
		upstream_printf(s, "ms %.*s %zu b F%" PRIu32 " T%" PRIu64 "%s\r\n", (int)key.len,
		    key.ptr, item->value.len, item->flags, exptime, keeps ? " ME" : "");
	} else {
		upstream_printf(s, "%s %.*s %" PRIu32 " %" PRIu64 " %zu\r\n", keeps ? "add" : "set",
		    (int)item->key.len, item->key.ptr, item->flags, exptime, item->value.len);
	}
	upstream_write(s, item->value);
	upstream_write(s, SLICE_LITERAL("\r\n"));
	buffer_append_counted(&p->keys, item->key);
	(void)allocated(p->keys.failed ? NULL : p);
	if (++p->awaited == BATCH_ITEMS || s->session.output.len >= SEND_BYTES)
		take_replies(x, p);
}

static void
put(void *target, const struct walk_item *item)
{
	struct memcached_output *m = target;
	struct exporter *x = m->x;
	const bool fits = item->key.len - 1 < KEY_NAME_MAX && key_fits_meta(item->key);
	struct member *p =
	    &m->members[fits && m->sharding != NULL ? sharding_server(m->sharding, item->key) : 0];
	uint64_t exptime;

	if (item->database != x->database)
		export_skip(x, SKIP_NO_DATABASE, item);
	else if (item->kind != WALK_STRING)
		export_skip(x, SKIP_TYPE, item);
	else if (!fits || (key_needs_base64(item->key) && !p->upstream.has_meta))
		export_skip(x, SKIP_KEY_LENGTH, item);
	else if (!exptime_of(item, &exptime))
		export_skip(x, SKIP_EXPIRED, item);
	else if (x->o->dry_run)
		x->exported++;
	else
		queue(x, p, item, exptime);
}

static void
put_library(void *target, struct slice name, struct slice code UNUSED)
{
	const struct memcached_output *m = target;

	skips_add(m->x->skips, SKIP_LIBRARY, 0, name);
}

const struct target_type memcached_target = {.open = open_memcached,
    .begin = begin,
    .put = put,
    .put_library = put_library,
    .flush = flush,
    .close = close_memcached};
