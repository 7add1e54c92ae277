/* ringctl/upstream/memcached.c: memcached as a source; see source.h.
 *
 * `lru_crawler metadump hash` lists the keys; `all`, the fallback, misses items that move between
 * LRU lists. `mg` reads an item without bumping it. Servers before 1.6 lack `mg` and are read with
 * `gets`, which reports no TTL, so the TTL comes from the dump if the CAS token is the same.
 */
#include <inttypes.h>
#include <xxhash.h>

#include "base/number.h"
#include "ringctl/key_text.h"
#include "ringctl/parsers/memcached_reply.h"
#include "ringctl/progress.h"
#include "ringctl/upstream/interrupt.h"
#include "ringctl/upstream/source.h"

#define BUSY_PAUSE_MS 200u
#define BUSY_NOTE_MS  3000u
#define STATS_MAX     10000u /* lines */
#define HEAD_SAVING   30u    /* bytes by which our header of an item is smaller */
#define BINARY_HEAD   24u    /* bytes in a header of the binary protocol */

/* ---------------------------------------------------------------- logging in */

/* A server with -S speaks only the binary protocol, and closes the connection on text. */
static bool
answers_binary(const struct upstream *failed)
{
	static const char version[BINARY_HEAD] = "\x80\x0b";
	struct upstream s;
	struct slice reply;
	bool answers = upstream_init(&s, failed->settings, failed->server);

	upstream_write(&s, slice_of(version, sizeof(version)));
	answers = answers && session_bytes(&s.session, 1, &reply) && reply.ptr[0] == '\x81';
	upstream_fini(&s);
	return answers;
}

/* The command is padded, because a binary-only server waits until it has a whole header. */
static bool
ask_version(struct upstream *s, struct slice *line)
{
	upstream_printf(s, "%-*s\r\n", (int)BINARY_HEAD, "version");
	if (session_line(&s->session, line))
		return true;
	if (s->closed && answers_binary(s)) {
		s->status = STATUS_OK;
		(void)upstream_fail(s, STATUS_REFUSED,
		    "the server accepts only the binary protocol (it uses SASL or -B binary), which %s",
		    s->settings->side == UPSTREAM_TARGET
			? "ringctl does not speak; export to JSON Lines, and load that with a client"
			: "has no command to list keys; export the items from the application as JSON "
			  "Lines instead");
	}
	return false;
}

/* Only for a server that asks for it: any other would store the password as an item. */
static bool
log_in(struct upstream *s)
{
	const struct login_file *login = &s->settings->url.login;
	struct slice line;

	if (login->password[0] == '\0')
		return upstream_deny(s);
	if (login->name[0] == '\0')
		return upstream_fail(s, STATUS_REFUSED,
		    "memcached requires a user name with the password, as in memcached://NAME@HOST");
	upstream_printf(s, "set auth 0 -1 %zu\r\n%s %s\r\n",
	    strlen(login->name) + 1 + strlen(login->password), login->name, login->password);
	return session_line(&s->session, &line) && (slice_is(line, "STORED") || upstream_deny(s));
}

static bool
enter(struct upstream *s, const struct upstream_settings *settings, const struct url_server *server)
{
	struct slice line;

	if (!upstream_init(s, settings, server) || !ask_version(s, &line))
		return false;
	if (slice_is(line, "CLIENT_ERROR unauthenticated") && !(log_in(s) && ask_version(s, &line)))
		return false;
	if (!slice_take_prefix(&line, "VERSION "))
		return upstream_reject(s, "this is not a memcached server; it answered", line);
	if (s->settings->side == UPSTREAM_SOURCE && version_lacks_dump(line))
		return upstream_reject(
		    s, "listing keys requires memcached 1.5.4 or later; this server is", line);
	/* The early `mg` of 1.5.19 to 1.5.22 has another format, and there `mn` answers EN. */
	upstream_write(s, SLICE_LITERAL("mn\r\n"));
	if (!session_line(&s->session, &line))
		return false;
	s->has_meta = slice_is(line, "MN");
	return true;
}

static bool
survey(struct upstream *s, struct survey *survey)
{
	struct slice line;

	*survey = (struct survey){0};
	upstream_write(s, SLICE_LITERAL("stats\r\n"));
	for (unsigned i = 0; i < STATS_MAX && session_line(&s->session, &line); i++) {
		if (!slice_take_prefix(&line, "STAT ")) {
			if (survey->bytes > survey->keys * HEAD_SAVING)
				survey->bytes -= survey->keys * HEAD_SAVING;
			return true;
		}
		if (slice_take_prefix(&line, "curr_items "))
			(void)number_parse_u64(line, &survey->keys);
		else if (slice_take_prefix(&line, "bytes "))
			(void)number_parse_u64(line, &survey->bytes);
		else if (slice_take_prefix(&line, "pid "))
			(void)number_parse_u64(line, &survey->process);
		else if (slice_take_prefix(&line, "uptime "))
			(void)number_parse_u64(line, &survey->age);
	}
	return upstream_fail(s, STATUS_REFUSED, "the reply to stats does not end");
}

/* ---------------------------------------------------------------- listing keys */

/* Returns the line that ended the dump, or DUMP_INVALID after a failure. */
static enum dump_line
dump(struct upstream *s, const char *mode, struct spool *spool)
{
	char buffer[IMPORT_KEY_MAX];
	struct listed_key key;
	struct slice line;

	upstream_printf(s, "lru_crawler metadump %s\r\n", mode);
	for (bool first = true; session_line(&s->session, &line); first = false) {
		const enum dump_line kind = dump_line_parse(line, buffer, &key);

		if (kind == DUMP_KEY && !spool_add(spool, &key))
			break;
		if (kind == DUMP_INVALID || (kind == DUMP_OK && !first)) {
			(void)upstream_reject(s, "unexpected reply to lru_crawler metadump", line);
			break;
		}
		if (kind != DUMP_KEY && kind != DUMP_OK)
			return kind;
	}
	return DUMP_INVALID;
}

/* The crawler does one job at a time, and memcached itself starts it to reclaim expired items. */
static enum dump_line
dump_when_free(struct upstream *s, const char *mode, struct spool *spool)
{
	const uint64_t deadline = monotonic_ms() + (uint64_t)s->settings->busy_wait * 1000;
	enum dump_line end = dump(s, mode, spool);

	for (unsigned i = 0; end == DUMP_BUSY && monotonic_ms() < deadline; i++) {
		if (interrupt_pending())
			return DUMP_INVALID;
		if (i == BUSY_NOTE_MS / BUSY_PAUSE_MS)
			progress_note(
			    "%s: waiting for the LRU crawler, which is busy", s->server->name);
		rest(BUSY_PAUSE_MS);
		end = dump(s, mode, spool);
	}
	return end;
}

static bool
list(struct upstream *s, struct listing *listing)
{
	enum dump_line end = dump_when_free(s, "hash", listing->spool);

	if (end == DUMP_NO_HASH) {
		progress_note("%s: before 1.6.9, memcached's list of keys can omit busy keys; "
			      "repeat the command to get more of them",
		    s->server->name);
		end = dump_when_free(s, "all", listing->spool);
	}
	if (end == DUMP_BUSY)
		return upstream_fail(s, STATUS_REFUSED,
		    "the LRU crawler is still busy after %d s; stop the other dump, or raise --wait",
		    s->settings->busy_wait);
	if (end == DUMP_DISABLED || end == DUMP_NO_HASH)
		return upstream_fail(s, STATUS_REFUSED,
		    "the server does not list its keys; it runs with -X or -o no_lru_crawler");
	return end == DUMP_END;
}

/* ---------------------------------------------------------------- reading items */

static bool
can_request(const struct upstream *s, struct slice key)
{
	return s->has_meta ? key_fits_meta(key) : !key_needs_base64(key);
}

static void
write_key(struct upstream *s, struct slice key)
{
	char text[KEY_META_MAX];

	upstream_write(s, key_for_meta(text, key));
}

static void
request(struct upstream *s, const struct listed_key *key, bool only_version)
{
	const bool omits_value = only_version && key->cas != 0;

	upstream_write(s, slice_of_string(s->has_meta ? "mg " : "gets "));
	write_key(s, key->key);
	if (s->has_meta)
		upstream_write(s, slice_of_string(omits_value ? " f t c u" : " f t c u v"));
	upstream_write(s, SLICE_LITERAL("\r\n"));
}

static bool
read_value(struct upstream *s, uint32_t size, struct slice *value)
{
	const struct slice end = slice_of_string(s->has_meta ? "\r\n" : "\r\nEND\r\n");

	if (!session_bytes(&s->session, size + end.len, value))
		return false;
	value->len = size;
	return slice_equal(slice_of(value->ptr + size, end.len), end) ||
	    upstream_fail(s, STATUS_REFUSED, "a value does not have the length that was announced");
}

static void
describe(const struct upstream *s, const struct fetch *f, const struct listed_key *key,
    const struct value_head *head, struct reading *r)
{
	const struct slice value = r->item.value;

	r->item.flags = head->flags;
	r->version = head->cas != 0 ? head->cas : XXH3_64bits(value.ptr, value.len);
	r->skip = SKIP_NONE;
	if (!s->has_meta) {
		r->item.expires_ms = key->expires * 1000;
		r->skip = head->cas == key->cas ? SKIP_NONE : SKIP_CHANGED;
	} else if (head->stale || (head->taken && head->has_value && value.len == 0)) {
		r->skip = SKIP_STALE;
	} else if (head->ttl >= 0) {
		r->item.expires_ms = f->asked_ms + (uint64_t)head->ttl * 1000;
	}
}

static bool
read_item(struct upstream *s, const struct fetch *f, const struct listed_key *key,
    struct value_head *head, struct reading *r)
{
	enum value_line kind;
	struct slice line;

	if (!session_line(&s->session, &line))
		return false;
	kind = s->has_meta ? meta_head_parse(line, head) : classic_head_parse(line, head);
	if (kind == VALUE_MISS || kind == VALUE_REFUSED) {
		r->skip = kind == VALUE_MISS ? SKIP_GONE : SKIP_UNREADABLE;
		return true;
	}
	if (kind == VALUE_INVALID || (!f->only_version && !head->has_value) ||
	    (!s->has_meta && !slice_equal(head->key, key->key)))
		return upstream_reject(s, "unexpected reply to a read", line);
	if (head->has_value && !read_value(s, head->size, &r->item.value))
		return false;
	describe(s, f, key, head, r);
	return true;
}

/* Reading a stale item wins the right to refill it, and the application's clients would then wait
 * for us. Invalidating that version of the item again hands the right to the next reader. */
static void
return_token(struct upstream *s, struct slice key, uint64_t cas)
{
	upstream_write(s, SLICE_LITERAL("md "));
	write_key(s, key);
	upstream_printf(s, " I C%" PRIu64 "\r\n", cas);
}

static bool
skip_lines(struct upstream *s, size_t lines)
{
	struct slice line;

	while (lines-- > 0)
		if (!session_line(&s->session, &line))
			return false;
	return true;
}

static bool
fetch(struct upstream *s, const struct fetch *f)
{
	size_t tokens = 0;

	for (size_t i = 0; i < f->count; i++)
		if (can_request(s, f->keys[i].key))
			request(s, &f->keys[i], f->only_version);
	for (size_t i = 0; i < f->count; i++) {
		const struct listed_key *key = &f->keys[i];
		struct reading r = {.skip = SKIP_UNREADABLE, .item.key = key->key};
		struct value_head head = {0};

		if (can_request(s, key->key) && !read_item(s, f, key, &head, &r))
			return false;
		if (head.won) {
			return_token(s, key->key, head.cas);
			tokens++;
		}
		f->visit(f->context, i, &r);
	}
	return skip_lines(s, tokens);
}

const struct source_type memcached_source = {.key_max = IMPORT_KEY_MAX,
    .open = enter,
    .close = upstream_fini,
    .survey = survey,
    .list = list,
    .fetch = fetch};
