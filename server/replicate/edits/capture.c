/* server/replicate/edits/capture.c: see capture.h and items/group.h.
 *
 * A string without a hash tag needs no log even in a group. The backlog gets its key when the group
 * ends, and the stream sends the final value in one record.
 *
 * A small change of a large string is logged even without a hash tag, because patches need order.
 * Its whole values still take the backlog, so a patch can overtake its base: see apply_structure.c.
 */
#include "server/replicate/edits/capture.h"

#include <string.h>
#include <sys/param.h>

#include "server/core/durable.h"
#include "server/replicate/describe.h"
#include "server/replicate/edits/log.h"
#include "server/replicate/lacks.h"
#include "server/replicate/mutation.h"
#include "server/replicate/placement.h"
#include "server/replicate/prefetch.h"
#include "slab/flash/stubs.h"
#include "slab/strings/string_edit.h"

/* Strings between these sizes are logged only while the log has room to spare. */
#define SHORT_STRING 4096u
#define LONG_STRING  (1u << 20)

#define LATEST_KEYS 65536u /* entries in a group's LATEST */

#define CHANGE_WORK 128u /* as progress, for each change in a pass over its group */

#define LARGE_GROUP   ((size_t)1 << 20)
#define PREFAULT_STEP ((size_t)64 << 10)

/* The copy of a smaller tree delays its key only for a moment. */
#define LARGE_TREE ((uint64_t)4 << 20)

/* A change in a group. Its key and its record follow. */
struct grouped {
	uint64_t hash, seqno;
	uint32_t point;
	uint32_t size; /* of the record; 0 = the change is for the backlog */
	uint16_t nkey;
	uint8_t reserve; /* enum reserve_access */
	bool is_excess;  /* see describe_change */
};

/* ---------------------------------------------------------------- strings */

/* A member that turns out to be older gets a copy instead: see edit_sender_read. */
static bool
members_take_patches(const struct replicate_worker *w)
{
	for (unsigned i = 0; i < w->placement.count; i++)
		if (w->outgoing[i] != NULL && w->outgoing[i]->is_before_0_4)
			return false;
	return true;
}

/* Whether M, which changes a string, becomes a RECORD_PATCH. A new mark does not, because it also
 * serves to overwrite another version (takeover.h). */
static bool
is_patch(const struct replicate_worker *w, const struct store_mutation *m)
{
	return m->change != NULL && m->event == STORE_EVENT_SET &&
	    m->view->version == store_view_seqno(m->view) && members_take_patches(w);
}

/* Whether only the log saves sending the string of M whole. The backlog does that for a touch in a
 * durable cluster, and for one that has a patch in flight. */
static bool
spares_value(const struct replicate_worker *w, const struct store_mutation *m)
{
	if (w->placement.copies == 0)
		return false;
	if (m->event != STORE_EVENT_TOUCH)
		return is_patch(w, m);
	return m->view->size >= STRING_EDIT_SIZE_MIN &&
	    (DURABLE(TOUCH_BY_LOG, w) || edit_logs_are_used(w->replicate)) &&
	    members_take_patches(w);
}

/* ---------------------------------------------------------------- records */

/* A notice holds up the whole log, and does not slow its writer down. But long strings must leave
 * room for edits, whose notice would cost the copy of a tree. */
static bool
logs_string(struct replicate_worker *w, const struct store_mutation *m, size_t pending)
{
	const struct replicate *r = w->replicate;
	const size_t size = m->view->size, room = edit_log_room(r);
	const struct edit_log *log;

	if (store_view_is_stub(m->view))
		return false;
	if (size <= SHORT_STRING)
		return true;
	log = &r->logs[edit_log_of(r, placement_point_cached(w, m->key))];
	return w->placement.copies > 0 && size <= LONG_STRING && pending + size <= room / 2 &&
	    load_relaxed(&log->entries.head) <= load_relaxed(&log->applied) + 2 * room;
}

/* Whether a group of so many BYTES is better than a copy of the tree that M edits. */
static __attribute__((noinline)) bool
spares_tree(const struct replicate_worker *w, const struct store_mutation *m, size_t bytes)
{
	const uint64_t tree = structure_view_bytes(m->view);

	return w->placement.copies > 0 && tree >= LARGE_TREE && bytes <= tree / 2 &&
	    bytes <= MIN(w->replicate->options.backlog, STORE_VALUE_MAX);
}

/* Describes M in a notice if the log has no room for it after the PENDING bytes of its group. The edit
 * of a large tree stays an edit. It is then an *excess*, for which this returns true. */
static bool
describe_change(struct replicate_worker *w, const struct store_mutation *m, size_t pending,
    struct description *d)
{
	struct replicate *r = w->replicate;

	if (m->event == STORE_EVENT_DELETE) {
		describe_deletion(m->key, m->version, d);
		return false;
	}
	describe_item(r, m->key, m->view,
	    m->view->type != STORE_STRING || is_patch(w, m) ? m->change : NULL, d);
	if (m->view->type == STORE_STRING && m->event == STORE_EVENT_TOUCH)
		describe_without_value(d, RECORD_TOUCH);
	else if (d->record.kind == RECORD_SLICE ||
	    (d->record.kind == RECORD_SET && !logs_string(w, m, pending)))
		describe_without_value(d, RECORD_NOTICE);
	d->record.reserve = write_reserve_access;
	if (likely(pending + description_size(d) <= edit_log_room(r)))
		return false;
	if (d->record.kind == RECORD_EDIT && spares_tree(w, m, pending + description_size(d)))
		return true;
	describe_without_value(d, RECORD_NOTICE);
	return false;
}

static void
log_change(struct replicate_worker *w, const struct store_mutation *m)
{
	struct replicate *r = w->replicate;
	const uint32_t point = placement_point_cached(w, m->key);
	struct edit_log *log = &r->logs[edit_log_of(r, point)];
	struct description d;
	bool is_excess;

	edit_log_prefetch(log, m->key);
	is_excess = describe_change(w, m, 0, &d);
	lock_take(&log->lock);
	if (unlikely(is_excess) && !edit_log_admit(r, log, description_size(&d)))
		describe_without_value(&d, RECORD_NOTICE);
	description_write(
	    &d, edit_log_append(w, m->key, point, d.record.seqno, description_size(&d), false));
	lock_release(&log->lock);
}

/* ---------------------------------------------------------------- groups */

void
capture_prefetch(const struct replicate_worker *w, uint64_t hash)
{
	__builtin_prefetch(&w->replicate->grouped[hash % GROUPED_KEYS], 1);
}

/* A change leaves its group. A durable replica must not apply it alone, so a mend holds it back. */
static __attribute__((noinline)) void
note_torn(const struct replicate_worker *w)
{
	for (unsigned i = 0; DURABLE(MEND, w) && i < w->placement.count; i++)
		if (w->outgoing[i] != NULL)
			lacks_gap(w->outgoing[i]->peer, "gap: no memory for a transaction");
}

/* Returns where C goes, or NULL if memory is out. In a full group only an excess has data, so any
 * other change can replace the key's previous one. A script's loop would otherwise overflow memory
 * and the log. */
static char *
place_change(struct replicate *r, struct replication_part *g, const struct grouped *c)
{
	struct grouped previous;
	size_t at;
	char *to;

	if (g->latest == NULL && g->changes.len >= edit_log_room(r))
		g->latest = tombstones_new(LATEST_KEYS);
	if (g->latest != NULL && (at = (size_t)tombstone_find(g->latest, c->hash)) != 0) {
		memcpy(&previous, g->changes.data + at, sizeof(previous));
		if (previous.nkey == c->nkey && previous.size == c->size && !c->is_excess)
			return g->changes.data + at;
	}
	if ((to = buffer_extend(&g->changes, sizeof(*c) + c->nkey + c->size)) == NULL) {
		note_torn(g->worker);
		return NULL;
	}
	if (g->latest != NULL)
		tombstone_put(g->latest, c->hash, (uint64_t)(to - g->changes.data));
	(void)add_relaxed(&r->grouped[c->hash % GROUPED_KEYS], 1);
	g->count++;
	return to;
}

static bool
begins_with(const struct replication_part *g, const struct store_key *key)
{
	struct grouped first;

	memcpy(&first, g->changes.data, sizeof(first));
	return slice_equal(
	    slice_of(g->changes.data + sizeof(first), first.nkey), slice_of(key->data, key->len));
}

/* Whether G only edits the tree of M, and a copy would be shorter. A copy has about half as many
 * bytes as the tree. */
static bool
outweighs_tree(const struct replication_part *g, const struct store_mutation *m)
{
	return g->changes.len >= LARGE_GROUP && !g->is_mixed && m->event == STORE_EVENT_SET &&
	    structure_view_is_tree(m->view) && structure_view_bytes(m->view) / 2 < g->changes.len;
}

/* Whether G has one key, which is copied in any case. */
static bool
is_copied(const struct replication_part *g)
{
	struct grouped first;

	if (g->count == 0 || g->is_mixed)
		return false;
	memcpy(&first, g->changes.data, sizeof(first));
	return first.size != 0 &&
	    record_kind_at(g->changes.data + sizeof(first) + first.nkey) == RECORD_NOTICE;
}

/* Forgets all changes of G but the last, which begins at LAST and has the same key. */
static void
keep_last(struct replicate *r, struct replication_part *g, size_t last, uint64_t hash)
{
	g->changes.len -= last;
	memmove(g->changes.data, g->changes.data + last, g->changes.len);
	(void)add_relaxed(&r->grouped[hash % GROUPED_KEYS], 1 - g->count);
	g->count = 1;
	g->last = 0;
}

/* A group enters its log in one step, and page faults would take most of that time. */
static void
prefault_log(struct replicate *r, struct replication_part *g, uint32_t point)
{
	edit_log_prefault(r, &r->logs[edit_log_of(r, point)], g->prefaulted, PREFAULT_STEP);
	g->prefaulted += PREFAULT_STEP;
}

/* The record of C lies behind KEY. */
static bool
take_grouped(struct slice *changes, struct grouped *c, struct store_key *key)
{
	if (changes->len == 0)
		return false;
	memcpy(c, changes->ptr, sizeof(*c));
	*key =
	    (struct store_key){.data = changes->ptr + sizeof(*c), .len = c->nkey, .hash = c->hash};
	slice_advance(changes, sizeof(*c) + c->nkey + c->size);
	progress_add(sizeof(*c) + c->nkey + c->size);
	return true;
}

/* Appends a notice in place of the record of C, which lies behind KEY. */
static __attribute__((noinline)) void
append_notice(
    struct replicate_worker *w, const struct store_key *key, const struct grouped *c, bool more)
{
	struct slice bytes = slice_of(key->data + key->len, c->size);
	struct record record;
	const bool is_valid = record_read(&bytes, &record);

	ASSERT(is_valid);
	record.kind = RECORD_NOTICE;
	record.value.len = 0;
	(void)record_write(
	    edit_log_append(w, key, c->point, c->seqno, RECORD_HEAD + key->len, more), &record);
}

/* Appends those of CHANGES that belong to the log I, in one step. */
static void
log_group(struct replicate_worker *w, struct slice changes, unsigned i)
{
	struct replicate *r = w->replicate;
	uint32_t *left = &w->logged[i].grouped;
	struct store_key key;
	struct grouped c;

	lock_take(&r->logs[i].lock);
	/* The log's worker shrinks an empty log, so it must not get the lock before the append. */
	if (unlikely(w->logged[i].needed > r->log_share / 2))
		edit_log_fit(r, &r->logs[i], w->logged[i].needed);
	w->logged[i].needed = 0;
	while (*left > 0 && take_grouped(&changes, &c, &key)) {
		if (c.size == 0 || edit_log_of(r, c.point) != i)
			continue;
		if (unlikely(c.is_excess) && !edit_log_admit(r, &r->logs[i], c.size))
			append_notice(w, &key, &c, --*left > 0);
		else
			memcpy(edit_log_append(w, &key, c.point, c.seqno, c.size, --*left > 0),
			    key.data + key.len, c.size);
		progress_add(CHANGE_WORK);
	}
	lock_release(&r->logs[i].lock);
}

/* A group with many keys can be larger than a log, and its markers larger than the backlog. Both
 * shrink again when the peers have it. For the logs, this only counts the bytes. */
static __attribute__((noinline)) void
make_room(struct replicate_worker *w, struct slice changes)
{
	struct replicate *r = w->replicate;
	size_t markers = 0;
	struct store_key key;
	struct grouped c;

	while (take_grouped(&changes, &c, &key)) {
		progress_add(CHANGE_WORK);
		markers += sizeof(struct backlog_entry) + key.len + sizeof(struct edit_place);
		if (c.size != 0)
			w->logged[edit_log_of(r, c.point)].needed +=
			    sizeof(struct backlog_entry) + c.size;
	}
	w->reclaim.growth += backlog_fit(&w->backlog, markers);
}

static void
commit(struct replicate_worker *w, struct slice changes)
{
	struct replicate *r = w->replicate;
	struct store_key key;
	struct grouped c;

	if (unlikely(changes.len >= MIN(LARGE_GROUP, r->log_share)) && w->placement.copies > 0)
		make_room(w, changes);
	for (struct slice rest = changes; take_grouped(&rest, &c, &key);) {
		if (c.size != 0)
			w->logged[edit_log_of(r, c.point)].grouped++;
		else
			mutation_append_own(w, BACKLOG_SET, &key, c.seqno)->reserve =
			    c.reserve & 3u;
	}
	for (unsigned i = 0; i < r->options.workers; i++)
		if (w->logged[i].grouped > 0)
			log_group(w, changes, i);
	while (take_grouped(&changes, &c, &key))
		(void)__atomic_sub_fetch(&r->grouped[c.hash % GROUPED_KEYS], 1, __ATOMIC_RELEASE);
}

static void
end_part(struct replication_part *g)
{
	struct replicate_worker *w = g->worker;
	const uint32_t writer = w->writer;

	ASSERT(replicate_worker_is_own(w) && (g->count == 0) == (g->changes.len == 0));
	w->writer = g->writer;
	commit(w, buffer_bytes(&g->changes));
	w->writer = writer;
	w->open_groups--;
	tombstones_free(&g->latest);
	buffer_clear(&g->changes);
	buffer_fini(&w->spare_changes);
	w->spare_changes = g->changes;
	g->changes = (struct buffer){0};
}

/* Whether M stores the value whose deletion is the last change of G, under the same hash tag. */
static bool
completes_move(
    struct replicate_worker *w, const struct replication_part *g, const struct store_mutation *m)
{
	const struct store_key *source = change_group_current->move.source;
	const struct slice name = slice_of(m->key->data, m->key->len);
	const size_t most = RECORD_HEAD + name.len + key_name_tail_len(name) + STORE_KEY_MAX;
	struct grouped last;

	if (m->event != STORE_EVENT_SET || g->count == 0 || g->latest != NULL ||
	    g->changes.len + most > edit_log_room(w->replicate))
		return false;
	memcpy(&last, g->changes.data + g->last, sizeof(last));
	return last.hash == source->hash && last.size == RECORD_HEAD + source->len &&
	    topology_are_grouped(w->placement.topology, name, slice_of(source->data, source->len));
}

/* A replica needs the source for a RECORD_MOVE, so its deletion has to follow. */
static __attribute__((noinline)) bool
group_add_move(struct replicate_worker *w, const struct store_mutation *m, struct grouped c)
{
	struct replication_part *g = &change_group_current->replication;
	const size_t deletion = g->changes.len - g->last;
	struct description d;
	char *to;

	describe_move(w->replicate, m->key, m->view, &change_group_current->move, &d);
	d.record.reserve = write_reserve_access;
	c.size = (uint32_t)description_size(&d);
	c.point = placement_point_cached(w, m->key);
	if (place_change(w->replicate, g, &c) == NULL)
		return false;
	to = g->changes.data + g->last;
	g->last = g->changes.len - deletion;
	memmove(g->changes.data + g->last, to, deletion);
	description_write(&d, mempcpy(mempcpy(to, &c, sizeof(c)), m->key->data, c.nkey));
	return true;
}

/* False if memory is out. The change then goes out alone, and replicas repair the wrong order. */
static bool
group_add(struct replicate_worker *w, const struct store_mutation *m, bool is_ordered)
{
	struct replication_part *g = &change_group_current->replication;
	struct replicate *r = w->replicate;
	const uint64_t bit = UINT64_C(1) << (m->key->hash % 64);
	struct grouped c = {.hash = m->key->hash,
	    .seqno = m->event == STORE_EVENT_DELETE ? m->version : store_view_seqno(m->view),
	    .nkey = m->key->len,
	    .reserve = write_reserve_access};
	struct description d;
	const size_t pending = g->changes.len;
	bool replaces_all = false;
	char *to;

	ASSERT(replicate_worker_is_own(w) && (g->worker == NULL || g->worker == w));
	__builtin_prefetch(&r->grouped[c.hash % GROUPED_KEYS], 1);
	if (g->worker == NULL) {
		w->open_groups++;
		g->changes = w->spare_changes;
		w->spare_changes = (struct buffer){0};
	}
	g->end = end_part;
	g->worker = w;
	g->is_mixed = g->is_mixed || (pending > 0 && !begins_with(g, m->key));
	if (unlikely(change_group_current->move.source != NULL) && completes_move(w, g, m))
		return group_add_move(w, m, c);
	if (is_ordered || (g->logged & bit)) {
		c.is_excess = describe_change(w, m, pending, &d);
		replaces_all = pending < edit_log_room(r) && outweighs_tree(g, m);
		if (replaces_all || (unlikely(c.is_excess) && is_copied(g))) {
			describe_without_value(&d, RECORD_NOTICE);
			c.is_excess = false;
		}
		c.size = (uint32_t)description_size(&d);
		c.point = placement_point_cached(w, m->key);
		edit_log_prefetch(&r->logs[edit_log_of(r, c.point)], m->key);
		g->logged |= bit;
	}
	if ((to = place_change(r, g, &c)) == NULL)
		return false;
	to = mempcpy(mempcpy(to, &c, sizeof(c)), m->key->data, c.nkey);
	if (c.size != 0)
		description_write(&d, to);
	g->last = pending;
	if (replaces_all)
		keep_last(r, g, pending, c.hash);
	else if (c.size != 0 && !g->is_mixed && pending >= g->prefaulted + PREFAULT_STEP)
		prefault_log(r, g, c.point);
	g->writer = w->writer;
	return true;
}

bool
capture_change(struct replicate_worker *w, const struct store_mutation *m)
{
	const bool is_ordered = capture_is_ordered(w, m->key, m->view) || spares_value(w, m);

	if (!is_ordered && change_group_current == NULL)
		return false;
	ASSERT(replicate_worker_is_own(w) && w->has_placement);
	edit_logs_use(w->replicate);
	if (change_group_current != NULL && group_add(w, m, is_ordered))
		return true;
	if (is_ordered)
		log_change(w, m);
	return is_ordered;
}
