/* server/forward/keyspace.c: see keyspace.h. All numbers in questions and answers have 8 bytes.
 *
 *	counts   nothing                                 -->  [is estimate], for each low database: [keys][expiring],
 *	                                                      [unsaved], for high ones with keys: [database][keys][expiring]
 *	scan     the fields of struct request, pattern   -->  counted keys, [position][seal][work]
 *	own scan the counted prefixes, and a scan        -->  the same
 */
#include "server/forward/keyspace.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "auth/selector.h"
#include "base/assert.h"
#include "base/glob.h"
#include "cluster/agreement/stale.h"
#include "server/core/clock.h"
#include "server/core/worker.h"
#include "server/forward/route.h"
#include "server/link/cluster.h"
#include "server/link/link.h"
#include "slab/database_scan.h"
#include "slab/structure.h"

/* The work of a slice. A connection does several slices of its own node in one turn. */
#define SLICE_WORK       16384u
#define SLICE_WORK_LOCAL 1024u

/* Bytes of keys, and steps of a match, that count as one unit of work. */
#define BYTES_PER_WORK 64u

/* A key can be long, and its match slow. So the work is checked after about this many. */
#define FOUND_MAX 8u

/* In place of a position: the one that was asked for is no longer valid. */
#define POSITION_LOST UINT64_MAX

/* The most steps of base/glob.h for one key, and what stands in place of a position beyond that. */
#define MATCH_STEPS_MAX   ((size_t)1 << 20)
#define POSITION_TOO_SLOW (UINT64_MAX - 1)

#define TRAILER_SIZE (3 * sizeof(uint64_t))

/* ---------------------------------------------------------------- counts */

/* Releases before 0.6.0 neither ask for the hashes whose fields expire, nor read the question. In the
 * answer, these counts come last, each behind HASHES_OF plus the number of its database. */
#define WITH_HASHES "h"
#define HASHES_OF   (UINT64_C(1) << 32)

static void
append_hashes(const struct store *st, struct buffer *answer)
{
	for (unsigned db = 0; db < store_databases_end(st); db++) {
		const uint64_t hashes = store_keyspace(st, db).expiring_hashes;

		if (hashes == 0)
			continue;
		buffer_append_u64(answer, HASHES_OF + db);
		buffer_append_u64(answer, hashes);
	}
}

static bool
answer_counts(struct worker *w, struct slice question, struct buffer *answer)
{
	const bool has_keys = w->cluster == NULL || cluster_has_keys(w->cluster);

	buffer_append_u64(answer, w->cluster != NULL && !route_is_marked(w));
	for (unsigned db = 0; db < KEY_LOW_DATABASES; db++) {
		const struct store_keyspace count =
		    has_keys ? store_keyspace(w->store, db) : (struct store_keyspace){0};

		buffer_append_u64(answer, count.keys);
		buffer_append_u64(answer, count.expiring);
	}
	buffer_append_u64(answer, counters_unsaved(w->server));
	for (unsigned db = KEY_LOW_DATABASES; has_keys && db < store_databases_end(w->store);
	     db++) {
		const struct store_keyspace count = store_keyspace(w->store, db);

		if (count.keys == 0)
			continue;
		buffer_append_u64(answer, db);
		buffer_append_u64(answer, count.keys);
		buffer_append_u64(answer, count.expiring);
	}
	if (has_keys && slice_is(question, WITH_HASHES) && structure_due_is_possible(w->store))
		append_hashes(w->store, answer);
	return true;
}

const struct survey_topic keyspace_counts_topic = {SURVEY_KEY_COUNTS, answer_counts};

void
keyspace_ask_counts(struct survey *s, enum survey_mode mode)
{
	survey_ask(s, &keyspace_counts_topic, SLICE_LITERAL(WITH_HASHES), SURVEY_EVERY_NODE, mode);
}

static bool
merge_count(struct store_keyspace *sum, struct slice *answer)
{
	uint64_t keys, expiring;

	if (!slice_take_u64(answer, &keys) || !slice_take_u64(answer, &expiring))
		return false;
	sum->keys += keys;
	sum->expiring += expiring;
	return true;
}

static bool
merge_hashes(struct store_keyspace *sum, struct slice *answer)
{
	uint64_t hashes;

	if (!slice_take_u64(answer, &hashes))
		return false;
	sum->expiring_hashes += hashes;
	return true;
}

/* NULL if there is no such database, or no memory. */
static struct store_keyspace *
count_of(struct keyspace_counts *sum, uint64_t db)
{
	if (db < KEY_LOW_DATABASES)
		return &sum->low[db];
	if (sum->high == NULL)
		sum->high = calloc(KEY_DATABASES, sizeof(*sum->high));
	return sum->high != NULL && db < KEY_DATABASES ? &sum->high[db] : NULL;
}

bool
keyspace_merge_counts(struct keyspace_counts *sum, struct slice answer)
{
	uint64_t is_estimate, unsaved, db;

	if (!slice_take_u64(&answer, &is_estimate))
		return false;
	sum->is_estimate |= is_estimate != 0;
	for (db = 0; db < KEY_LOW_DATABASES; db++)
		if (!merge_count(&sum->low[db], &answer))
			return false;
	if (slice_take_u64(&answer, &unsaved))
		sum->unsaved += unsaved;
	while (slice_take_u64(&answer, &db)) {
		const bool is_of_hashes = db >= HASHES_OF;
		struct store_keyspace *count = count_of(sum, is_of_hashes ? db - HASHES_OF : db);

		if (count == NULL || !(is_of_hashes ? merge_hashes : merge_count)(count, &answer))
			return false;
	}
	return true;
}

void
keyspace_counts_fini(struct keyspace_counts *sum)
{
	free(sum->high);
	sum->high = NULL;
}

/* ---------------------------------------------------------------- a slice, on the node that is asked */

struct request {
	uint64_t db, skipped, position, seal, rotation, wanted, work;
};

struct walk {
	struct worker *worker;
	struct request asked;
	struct slice pattern, prefixes;
	struct slice literal; /* of PATTERN: see glob_prefix */
	bool is_marked;       /* see route_is_marked */
	struct database_scan scan;
	struct buffer
	    *answer;    /* the keys of the last few steps are in it before they are matched */
	uint64_t count; /* of the keys in ANSWER */
};

/* Two stores put keys into the same buckets only if they have the same hash seed. */
static uint32_t
seal_of(const struct store *st)
{
	return (uint32_t)(store_key(st, "seal", 4).hash >> 32) % (1u << SCAN_SEAL_BITS);
}

static bool
is_own(const struct walk *walk, struct slice name, const struct store_view *view)
{
	const struct cluster_worker *cw = walk->worker->cluster;
	uint32_t point;

	if (cw == NULL || (walk->is_marked && !(view->marks & STORE_COPY)))
		return true;
	point = topology_point(cw->topology, name);
	return cluster_owns(cw->cluster, cw->topology, point) &&
	    !stale_ownership_covers(cw->stale, point, store_view_seqno(view));
}

/* Whether VIEW is a hash whose fields have all expired. */
static bool
is_over(const struct worker *w, const struct store_view *view)
{
	return view->type == STORE_EXPIRING_HASH &&
	    structure_view_times(w->store, view).last <
	    store_clock_ms(w->store) + (uint64_t)clock_epoch_ms(w->server->clock);
}

/* A match may take long, so only the pattern's prefix is compared while the stripe is locked. */
static void
visit(void *context, struct slice name, const struct store_view *view)
{
	struct walk *walk = context;
	const struct store *st = walk->worker->store;
	const struct key_parts parts = key_name_parse(name);
	char *p;

	if (key_name_is_hidden(name) ||
	    (walk->asked.skipped >> store_type_family(view->type) & 1) ||
	    !is_own(walk, name, view) || is_over(walk->worker, view))
		return;
	if ((p = buffer_extend_counted(walk->answer, parts.head.len + parts.tail_len)) == NULL)
		return;
	if (parts.tail_len == 0) {
		memcpy(p, parts.head.ptr, parts.head.len);
	} else {
		const struct store_key key = store_key(st, name.ptr, name.len);

		(void)store_view_key(st, &key, view, p);
	}
	walk->count++;
}

static bool
is_within_prefixes(struct walk *walk, struct slice key)
{
	struct slice rest = walk->prefixes, prefix;

	walk->scan.work += rest.len / BYTES_PER_WORK;
	while (slice_take_counted(&rest, &prefix))
		if (slice_begins_with(key, prefix))
			return true;
	return false;
}

/* Takes its steps off *BUDGET, as glob_match_within does. The pattern never meets a key outside the
 * prefixes, so neither a slow match nor the cursor reveals anything of its name. */
static bool
matches(struct walk *walk, struct slice key, size_t *budget)
{
	const struct slice literal = walk->literal, pattern = walk->pattern;

	if (walk->prefixes.len > 0 && !is_within_prefixes(walk, key))
		return false;
	walk->scan.work += key.len * pattern.len / BYTES_PER_WORK;
	if (pattern.len == literal.len + 1 && pattern.ptr[literal.len] == '*')
		return slice_begins_with(key, literal);
	return glob_match_within(pattern, key, budget);
}

/* Removes the keys that do not match from the answer, from its byte BEGIN on. If a key takes too
 * many steps, removes all the rest and returns false. */
static bool
match_found(struct walk *walk, size_t begin)
{
	struct buffer *answer = walk->answer;
	struct slice found = buffer_bytes(answer), key;

	if (walk->prefixes.len == 0 && slice_equal(walk->pattern, SLICE_LITERAL("*"))) {
		walk->scan.work += (answer->len - begin) / BYTES_PER_WORK;
		return true;
	}
	slice_advance(&found, begin);
	answer->len = begin;
	for (const char *at = found.ptr; slice_take_counted(&found, &key); at = found.ptr) {
		const size_t size = (size_t)(found.ptr - at);
		size_t budget = MATCH_STEPS_MAX;
		const bool stays = matches(walk, key, &budget);

		if (budget == 0)
			return false;
		if (stays) {
			memmove(answer->data + answer->len, at, size);
			answer->len += size;
		} else {
			walk->count--;
		}
	}
	return true;
}

/* Takes some steps from the NEXT of STEPS on, and returns how many. */
static uint32_t
take_steps(struct walk *walk, uint32_t steps, uint32_t next)
{
	const uint32_t first = (uint32_t)((next + walk->asked.rotation) & (steps - 1));
	struct store_scan at = {first, steps};

	database_scan_run(walk->worker->store, &walk->scan, &at, MIN(steps, first + steps - next),
	    MIN(walk->asked.wanted - walk->count, FOUND_MAX));
	return at.next - first;
}

/* Appends the keys of one slice. Returns the next position, or 0 after the last step. */
static uint64_t
walk_slice(struct walk *walk, uint32_t steps, uint32_t next)
{
	const struct request *asked = &walk->asked;

	do {
		const size_t begin = walk->answer->len;

		next += take_steps(walk, steps, next);
		if (!match_found(walk, begin))
			return POSITION_TOO_SLOW;
	} while (next < steps && walk->count < asked->wanted && walk->scan.work < asked->work);
	return next < steps ? steps + next : 0;
}

/* Atomic: the highest position that this process has returned. A large table leaves a sealed position
 * few bits for its check. But its scan is long, so after a restart none has come as far. */
static uint64_t furthest;

static uint64_t
walk_from_position(struct walk *walk)
{
	const struct store *st = walk->worker->store;
	const unsigned width = (unsigned)(walk->asked.seal >> SCAN_SEAL_BITS);
	uint32_t position = (uint32_t)walk->asked.position, steps = store_scan_steps(st);

	if (position == 0)
		return walk_slice(walk, MIN(steps, SCAN_STEPS_MAX), 0);
	if (width > 0)
		position = scan_cursor_seal(position, seal_of(st), width);
	else if (walk->asked.seal != seal_of(st))
		return POSITION_LOST;
	if (position == 0 || position > load_relaxed(&furthest))
		return POSITION_LOST;
	steps = 1u << (31 - __builtin_clz(position));
	if (!store_scan_is_valid(st, steps))
		return POSITION_LOST;
	return walk_slice(walk, steps, position - steps);
}

static bool
request_read(struct slice *from, struct request *r)
{
	return slice_take_u64(from, &r->db) && slice_take_u64(from, &r->skipped) &&
	    slice_take_u64(from, &r->position) && slice_take_u64(from, &r->seal) &&
	    slice_take_u64(from, &r->rotation) && slice_take_u64(from, &r->wanted) &&
	    slice_take_u64(from, &r->work) && r->position <= INT32_MAX &&
	    r->seal >> SCAN_SEAL_BITS < 32 && r->work <= SLICE_WORK &&
	    from->len <= KEYSPACE_PATTERN_MAX;
}

static bool
answer_within(struct worker *w, struct slice prefixes, struct slice question, struct buffer *answer)
{
	struct walk walk = {.worker = w,
	    .prefixes = prefixes,
	    .answer = answer,
	    .is_marked = w->cluster != NULL && route_is_marked(w)};
	uint64_t position;

	if (!request_read(&question, &walk.asked))
		return false;
	walk.pattern = question;
	walk.literal = slice_of(question.ptr, glob_prefix(question));
	walk.scan = (struct database_scan){.db = (unsigned)walk.asked.db,
	    .prefix = prefixes.len == 0 ? walk.literal : SLICE_LITERAL(""),
	    .visit = visit,
	    .context = &walk,
	    .work_max = walk.asked.work};
	position = walk_from_position(&walk);
	if (position < POSITION_TOO_SLOW)
		raise_relaxed(&furthest, position);
	buffer_append_u64(answer, position);
	buffer_append_u64(answer, seal_of(w->store));
	buffer_append_u64(answer, walk.scan.work);
	return true;
}

static bool
answer_scan(struct worker *w, struct slice question, struct buffer *answer)
{
	return answer_within(w, SLICE_LITERAL(""), question, answer);
}

static bool
take_prefixes(struct slice *question, struct slice *prefixes)
{
	return slice_take_counted(question, prefixes) && prefixes->len > 0 &&
	    prefixes->len <= KEYSPACE_PREFIXES_MAX;
}

static bool
answer_own_scan(struct worker *w, struct slice question, struct buffer *answer)
{
	struct slice prefixes;

	return take_prefixes(&question, &prefixes) && answer_within(w, prefixes, question, answer);
}

/* A node that does not know the second topic refuses it, and so never shows too much. */
const struct survey_topic keyspace_scan_topic = {SURVEY_KEY_SCAN, answer_scan};
const struct survey_topic keyspace_own_scan_topic = {SURVEY_OWN_KEY_SCAN, answer_own_scan};

bool
keyspace_scan_suits(enum survey_id topic, struct slice question, const struct user *user)
{
	struct slice prefixes, prefix;

	if (!user_has(user, USER_DUMP) && !user_lists_own_keys(user))
		return false;
	/* The asker applies other patterns than prefixes. Redis shows such a user all names. */
	if (topic == SURVEY_KEY_SCAN)
		return user_has_selectors(user) || user_has_key(user, SLICE_LITERAL(""));
	if (!take_prefixes(&question, &prefixes))
		return false;
	while (slice_take_counted(&prefixes, &prefix))
		if (!user_has_key(user, prefix))
			return false;
	return true;
}

/* ---------------------------------------------------------------- the node that asks */

static unsigned
index_of(const struct keyspace_scan *scan, const struct worker *w)
{
	return (unsigned)((scan->place.node + (scan->rotation >> 32)) % survey_node_count(w));
}

static void
start_over(struct keyspace_scan *scan, uint64_t epoch)
{
	scan->place = (struct scan_place){.epoch = epoch};
	if (scan->is_exact)
		scan->keys.len = scan->count = 0;
	if (scan->has_cursor)
		scan->reporter = SURVEY_ALL_KEYS;
}

/* A client may alternate between nodes, so all use a form that the oldest can continue. */
static struct scan_form
form_of(struct worker *w)
{
	const unsigned nodes = survey_node_count(w);
	const struct topology *t;

	if (w->cluster == NULL)
		return (struct scan_form){SCAN_FORM_STANDALONE, nodes, 0};
	if (links_have_older(w, FRAME_VERSION_0_5, false))
		return (struct scan_form){SCAN_FORM_OLD, nodes, 0};
	t = w->cluster->topology;
	if (topology_is_single(t) || topology_members(t) == 1) {
		const unsigned primary = topology_slot_primary(t, 0);

		if (primary < nodes)
			return (struct scan_form){SCAN_FORM_SINGLE, nodes, primary};
	}
	return (struct scan_form){SCAN_FORM_SHARDED, nodes, 0};
}

static bool
covers(const struct keyspace_scan *scan, const struct worker *w, unsigned node)
{
	if (scan->has_cursor && scan->form.kind == SCAN_FORM_SINGLE && node != scan->form.primary)
		return false;
	return survey_needs(w, node) && survey_covers(w, scan->reporter, node);
}

void
keyspace_scan_begin(struct keyspace_scan *scan, struct worker *w, uint64_t cursor)
{
	struct scan_place *place = &scan->place;
	bool is_valid, is_local;

	place->epoch = cluster_epoch_of(w);
	scan->form = form_of(w);
	if (cursor == 0)
		return;
	is_valid = scan_cursor_read(scan->form, cursor, place, &is_local);
	if (!is_local)
		scan->reporter = SURVEY_ALL_KEYS;
	else if (scan->reporter == SURVEY_ALL_KEYS)
		is_valid = false;
	/* A node that has failed over is not asked, so it cannot notice that the epoch has changed. */
	if (!is_valid || !covers(scan, w, place->node))
		start_over(scan, place->epoch);
}

void
keyspace_scan_fini(struct keyspace_scan *scan)
{
	buffer_fini(&scan->pattern);
	buffer_fini(&scan->prefixes);
	buffer_fini(&scan->keys);
}

uint64_t
keyspace_scan_cursor(const struct keyspace_scan *scan)
{
	return scan_cursor_write(scan->form, &scan->place, scan->reporter != SURVEY_ALL_KEYS);
}

bool
keyspace_scan_next(struct keyspace_scan *scan, struct worker *w)
{
	struct scan_place *place = &scan->place;

	if (place->epoch != cluster_epoch_of(w)) {
		start_over(scan, cluster_epoch_of(w));
		scan->form = form_of(w);
	}
	while (place->node < survey_node_count(w) && !covers(scan, w, index_of(scan, w))) {
		place->node++;
		place->position = 0;
	}
	return place->node < survey_node_count(w);
}

void
keyspace_ask_slice(struct survey *s, const struct keyspace_scan *scan)
{
	const struct worker *w = s->conn->worker;
	const unsigned node = index_of(scan, w);
	const bool is_local = w->cluster == NULL || node == w->cluster->self;
	const bool has_prefixes = scan->prefixes.len > 0;
	struct buffer question = {0};

	if (has_prefixes)
		buffer_append_counted(&question, buffer_bytes(&scan->prefixes));
	buffer_append_u64(&question, scan->db);
	buffer_append_u64(&question, scan->skipped);
	buffer_append_u64(&question, scan->place.position);
	buffer_append_u64(&question, scan->place.seal);
	buffer_append_u64(&question, scan->rotation);
	buffer_append_u64(&question, scan->wanted > scan->count ? scan->wanted - scan->count : 1);
	buffer_append_u64(&question, is_local ? SLICE_WORK_LOCAL : SLICE_WORK);
	buffer_append(&question, buffer_bytes(&scan->pattern));
	if (question.failed || scan->pattern.failed || scan->prefixes.failed || scan->keys.failed)
		survey_fail(s, OUTCOME_NO_MEMORY);
	else
		survey_ask(s, has_prefixes ? &keyspace_own_scan_topic : &keyspace_scan_topic,
		    buffer_bytes(&question), node, SURVEY_PRIMARIES);
	buffer_fini(&question);
}

bool
keyspace_merge_slice(struct keyspace_scan *scan, struct slice answer)
{
	struct slice keys = {answer.ptr, answer.len - TRAILER_SIZE}, key;
	uint64_t position, seal, work;

	if (answer.len < TRAILER_SIZE)
		return false;
	slice_advance(&answer, keys.len);
	if (!slice_take_u64(&answer, &position) || !slice_take_u64(&answer, &seal) ||
	    !slice_take_u64(&answer, &work))
		return false;
	if (position == POSITION_TOO_SLOW) {
		scan->is_too_slow = true;
		return true;
	}
	if (position == POSITION_LOST) {
		start_over(scan, scan->place.epoch);
		return true;
	}
	buffer_append(&scan->keys, keys);
	while (slice_take_counted(&keys, &key))
		scan->count++;
	scan->work += work;
	scan->place.node += position == 0;
	scan->place.position = (uint32_t)position;
	scan->place.seal = (uint32_t)seal;
	return keys.len == 0 && position <= INT32_MAX;
}
