/* server/resp/keys/scan.c: SCAN, KEYS, RANDOMKEY and DBSIZE, over all nodes (server/forward/keyspace.h).
 *
 * On the cluster port they see only that node's keys (slots/local.h).
 * A user with key prefixes sees only the keys within them, but DBSIZE counts all.
 */
#include "auth/selector.h"
#include "base/number.h"
#include "server/core/compat.h"
#include "server/core/load_gate.h"
#include "server/core/logins.h"
#include "server/forward/keyspace.h"
#include "server/resp/call.h"
#include "server/resp/item.h"
#include "server/resp/reply.h"
#include "server/resp/slots/local.h"
#include "server/resp/types/members.h"
#include "server/settings/settings.h"
#include "slab/database_scan.h"

#define DEFAULT_COUNT 10
#define ALL_TYPES     ((1u << STORE_TYPES) - 1)

/* One SCAN looks for keys until it has done this much work, and some more for each key of COUNT:
 * about 65,000 items, or the empty tables of 32 nodes. */
#define SCAN_WORK         (UINT64_C(1) << 18)
#define SCAN_WORK_PER_KEY (4 * DATABASE_SCAN_ITEM_WORK)

/* SCAN replies once it has this many bytes of keys. KEYS fails above its limit. */
#define SCAN_BYTES_MAX ((size_t)16 << 20)
#define KEYS_MIB_MAX   256u

/* RANDOMKEY chooses among at least this many keys that follow a random place. With only one, a key's
 * chance would be the gap before it, which can be next to nothing. */
#define RANDOM_SAMPLE 4u

#define KEYS_PER_PIECE 256u

struct listing {
	struct survey survey;
	struct keyspace_scan scan;
	uint64_t work_max;
	struct local_view view;
	struct user *user; /* a copy, if its key patterns are more than scan.prefixes can express */
	bool is_replying;
	struct slice unsent; /* of scan.keys */
};

static struct listing *
listing_of(struct survey *s)
{
	return (void *)s;
}

static bool
merge_slice(struct survey *s, struct slice answer)
{
	struct listing *l = listing_of(s);
	const size_t before = l->scan.keys.len;

	if (!keyspace_merge_slice(&l->scan, answer))
		return false;
	if (l->user != NULL)
		l->scan.count -= user_filter_keys(l->user, &l->scan.keys, before);
	return true;
}

static void
listing_fini(struct survey *s)
{
	keyspace_scan_fini(&listing_of(s)->scan);
	free(listing_of(s)->user);
}

static size_t
size_of_prefixes(const struct user *user)
{
	size_t size = 0;

	for (unsigned i = 0; user != NULL && i < user->prefix_count; i++)
		size += sizeof(uint32_t) + user->prefixes[i].len;
	return size;
}

static bool
may_list(struct conn *c, struct slice pattern)
{
	const size_t prefixes = size_of_prefixes(conn_user(c));
	char why[COMPAT_WHY_MAX];

	/* During a load, only the importer gets here. */
	if (!load_relaxed(&c->worker->server->settings->dump_enabled) &&
	    !load_gate_is_closed(c->worker->server))
		resp_error(c, "ERR listing keys is disabled on this server (--disable-dumping)");
	else if (pattern.len > KEYSPACE_PATTERN_MAX)
		resp_error(c, "ERR the pattern is longer than %u bytes", KEYSPACE_PATTERN_MAX);
	else if (prefixes > 0 && !compat_permits_frames_0_4(c->worker, why))
		resp_error(c, "ERR %s", why);
	else if (prefixes > KEYSPACE_PREFIXES_MAX)
		resp_error(c, "ERR cannot list keys: the user's key prefixes exceed %zu bytes",
		    KEYSPACE_PREFIXES_MAX);
	else
		return true;
	return false;
}

/* Returns NULL if the client has an error. */
static struct listing *
listing_begin(const struct resp_call *call, const struct survey_ops *ops, struct slice pattern,
    uint64_t cursor)
{
	struct conn *c = call->conn;
	const struct user *user = conn_user(c);
	struct listing *l;

	if (!may_list(c, pattern) ||
	    (l = survey_begin(c, command_reply_to(call->cmd), ops, sizeof(*l))) == NULL)
		return NULL;
	l->scan.db = resp_db(c);
	buffer_append(&l->scan.pattern, pattern);
	for (unsigned i = 0; user != NULL && i < user->prefix_count; i++)
		buffer_append_counted(&l->scan.prefixes, user->prefixes[i]);
	if (user != NULL && user_has_selectors(user))
		l->scan.keys.failed = (l->user = user_copy(user)) == NULL;
	else if (user != NULL && user->prefix_count == 0 && !user_has_key(user, SLICE_LITERAL("")))
		l->scan.skipped = ALL_TYPES; /* Redis' rules can leave a user no key at all */
	l->view = local_view_of(c, pattern);
	l->scan.reporter = l->view.reporter;
	l->scan.has_cursor = call->cmd->op == OP_RESP_SCAN;
	keyspace_scan_begin(&l->scan, c->worker, cursor);
	return l;
}

static bool
ask_more(struct listing *l)
{
	keyspace_ask_slice(&l->survey, &l->scan);
	return true;
}

/* If the scan has failed, the client gets an error. */
static bool
has_failed(struct listing *l)
{
	if (l->scan.keys.failed)
		survey_fail(&l->survey, OUTCOME_NO_MEMORY);
	else if (l->scan.is_too_slow)
		resp_error(l->survey.conn, "ERR comparing a key with this pattern takes too long");
	else if (l->scan.reporter == SURVEY_ALL_KEYS || local_view_holds(l->survey.conn, l->view))
		return false;
	return true;
}

/* Writes the next piece of the array of keys. Returns false after the last. */
static bool
reply_keys(struct listing *l)
{
	struct conn *c = l->survey.conn;
	struct slice key;

	if (!l->is_replying) {
		resp_array(c, l->scan.count);
		l->unsent = buffer_bytes(&l->scan.keys);
		l->is_replying = true;
	}
	for (unsigned i = 0;
	     i < KEYS_PER_PIECE && !conn_full(c) && slice_take_counted(&l->unsent, &key); i++)
		resp_bulk(c, key);
	return l->unsent.len > 0;
}

/* ---------------------------------------------------------------- SCAN */

static bool
scan_step(struct survey *s)
{
	struct listing *l = listing_of(s);
	const struct keyspace_scan *scan = &l->scan;
	uint64_t cursor = 0;

	if (l->is_replying)
		return reply_keys(l);
	if (has_failed(l))
		return false;
	if (keyspace_scan_next(&l->scan, s->conn->worker)) {
		cursor = keyspace_scan_cursor(scan);
		if (cursor == 0 ||
		    (scan->count < scan->wanted && scan->work < l->work_max &&
			scan->keys.len < SCAN_BYTES_MAX))
			return ask_more(l);
	}
	resp_array(s->conn, 2);
	resp_bulk_integer(s->conn, (int64_t)cursor);
	return reply_keys(l);
}

static const struct survey_ops scan_ops = {scan_step, merge_slice, listing_fini};

struct scan_options {
	struct slice pattern, type;
	int64_t count;
};

/* False if the client has an error. */
static bool
parse_scan_options(const struct resp_call *call, struct scan_options *o)
{
	uint32_t i;

	*o = (struct scan_options){SLICE_LITERAL("*"), {0}, DEFAULT_COUNT};
	for (i = 2; i + 1 < call->argc && o->count > 0; i += 2) {
		if (resp_word_is(call->argv[i], "match"))
			o->pattern = call->argv[i + 1];
		else if (resp_word_is(call->argv[i], "type"))
			o->type = call->argv[i + 1];
		else if (!resp_word_is(call->argv[i], "count"))
			break;
		else if (!resp_integer_arg(call, i + 1, &o->count))
			return false;
	}
	if (i == call->argc && o->count > 0)
		return true;
	resp_error(call->conn, "%s",
	    o->count > 0 ? members_refuse_scan_option(call->argv[i]) : RESP_SYNTAX_ERROR);
	return false;
}

/* A bit for each type that is not NAME. Without a NAME, none. */
static unsigned
other_types(struct slice name)
{
	unsigned others = 0;

	for (unsigned type = 0; name.ptr != NULL && type < STORE_TYPES; type++)
		others |= (unsigned)!resp_word_is(name, item_type_name(type)) << type;
	return others;
}

/* No key has a type that is unknown. */
static void
scan_other_type(struct conn *c, struct slice pattern)
{
	if (!may_list(c, pattern))
		return;
	resp_array(c, 2);
	resp_bulk_integer(c, 0);
	resp_array(c, 0);
}

void
resp_exec_scan(const struct resp_call *call)
{
	struct scan_options o;
	struct listing *l;
	uint64_t cursor;

	if (!number_parse_u64(call->argv[1], &cursor)) {
		resp_error(call->conn, "ERR invalid cursor");
		return;
	}
	if (!parse_scan_options(call, &o))
		return;
	if (other_types(o.type) == ALL_TYPES) {
		scan_other_type(call->conn, o.pattern);
	} else if ((l = listing_begin(call, &scan_ops, o.pattern, cursor)) != NULL) {
		l->scan.skipped |= other_types(o.type);
		l->scan.wanted = o.count < UINT32_MAX ? (uint64_t)o.count : UINT32_MAX;
		l->work_max = SCAN_WORK + SCAN_WORK_PER_KEY * l->scan.wanted;
		/* One audit line for a whole iteration. */
		if (keyspace_scan_cursor(&l->scan) == 0)
			conn_audit(call->conn, audit_level(call->conn->worker->server), "scan");
	}
}

/* ---------------------------------------------------------------- KEYS */

static bool
keys_step(struct survey *s)
{
	struct listing *l = listing_of(s);

	if (l->is_replying)
		return reply_keys(l);
	if (has_failed(l))
		return false;
	if (l->scan.keys.len > (size_t)KEYS_MIB_MAX << 20) {
		resp_error(s->conn, "ERR the matching keys exceed %u MiB: use SCAN", KEYS_MIB_MAX);
		return false;
	}
	return keyspace_scan_next(&l->scan, s->conn->worker) ? ask_more(l) : reply_keys(l);
}

static const struct survey_ops keys_ops = {keys_step, merge_slice, listing_fini};

void
resp_exec_keys(const struct resp_call *call)
{
	struct listing *l = listing_begin(call, &keys_ops, call->argv[1], 0);

	if (l == NULL)
		return;
	l->scan.wanted = UINT64_MAX;
	l->scan.is_exact = true;
}

/* ---------------------------------------------------------------- RANDOMKEY */

static uint64_t
random_number(const struct worker *w)
{
	const uint64_t ticks = latency_ticks();

	return store_key(w->store, (const char *)&ticks, sizeof(ticks)).hash;
}

static void
reply_random_key(struct conn *c, const struct keyspace_scan *scan)
{
	struct slice keys = buffer_bytes(&scan->keys), key = {0};

	for (uint64_t n = 1 + random_number(c->worker) % scan->count; n > 0; n--)
		(void)slice_take_counted(&keys, &key);
	resp_bulk(c, key);
}

static bool
random_step(struct survey *s)
{
	struct listing *l = listing_of(s);
	const struct keyspace_scan *scan = &l->scan;

	if (has_failed(l))
		return false;
	if (scan->count < (scan->work < SCAN_WORK ? RANDOM_SAMPLE : 1) &&
	    keyspace_scan_next(&l->scan, s->conn->worker))
		return ask_more(l);
	if (scan->count == 0)
		resp_null(s->conn);
	else
		reply_random_key(s->conn, scan);
	return false;
}

static const struct survey_ops random_ops = {random_step, merge_slice, listing_fini};

void
resp_exec_randomkey(const struct resp_call *call)
{
	struct listing *l = listing_begin(call, &random_ops, SLICE_LITERAL("*"), 0);

	if (l == NULL)
		return;
	l->scan.wanted = RANDOM_SAMPLE;
	l->scan.rotation = random_number(call->conn->worker);
}

/* ---------------------------------------------------------------- DBSIZE */

struct counting {
	struct listing listing;
	struct keyspace_counts counts;
	bool has_asked, is_scanning;
};

/* While the nodes' counts are estimates, a scan counts the keys. */
static bool
dbsize_step(struct survey *s)
{
	struct counting *counting = (void *)s;
	struct keyspace_scan *scan = &counting->listing.scan;

	if (!counting->has_asked) {
		counting->has_asked = true;
		keyspace_ask_counts(s, SURVEY_PRIMARIES);
		return true;
	}
	scan->keys.len = 0;
	if (has_failed(&counting->listing))
		return false;
	counting->is_scanning = counting->counts.is_estimate;
	if (!counting->is_scanning)
		scan->count = keyspace_counts_at(&counting->counts, scan->db).keys;
	else if (keyspace_scan_next(scan, s->conn->worker))
		return ask_more(&counting->listing);
	resp_integer(s->conn, (int64_t)scan->count);
	return false;
}

static bool
dbsize_merge(struct survey *s, struct slice answer)
{
	struct counting *counting = (void *)s;

	return counting->is_scanning ? merge_slice(s, answer)
				     : keyspace_merge_counts(&counting->counts, answer);
}

static void
dbsize_fini(struct survey *s)
{
	keyspace_counts_fini(&((struct counting *)(void *)s)->counts);
	listing_fini(s);
}

void
resp_exec_dbsize(const struct resp_call *call)
{
	static const struct survey_ops ops = {dbsize_step, dbsize_merge, dbsize_fini};
	const struct worker *w = call->conn->worker;
	struct counting *counting;

	if (w->cluster == NULL) {
		resp_integer(
		    call->conn, (int64_t)store_keyspace(w->store, resp_db(call->conn)).keys);
		return;
	}
	counting = survey_begin(call->conn, command_reply_to(call->cmd), &ops, sizeof(*counting));
	if (counting == NULL)
		return;
	counting->listing.view = local_view_of(call->conn, SLICE_LITERAL("*"));
	counting->listing.survey.reporter = counting->listing.view.reporter;
	counting->listing.scan = (struct keyspace_scan){.db = resp_db(call->conn),
	    .wanted = UINT64_MAX,
	    .reporter = counting->listing.view.reporter,
	    .is_exact = true};
	buffer_append(&counting->listing.scan.pattern, SLICE_LITERAL("*"));
	keyspace_scan_begin(&counting->listing.scan, call->conn->worker, 0);
}
