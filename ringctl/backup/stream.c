/* ringctl/backup/stream.c: see stream.h. */
#include "ringctl/backup/stream.h"

#include "base/key_name.h"
#include "ringctl/backup/item_reader.h"

_Noreturn static void
reject(const struct stream *s, struct slice line)
{
	const struct slice name = fleet_name(s->fleet, s->node);

	if (slice_is(line, "CLIENT_ERROR backup not allowed"))
		die(STATUS_REFUSED, "%.*s was started with -X, which forbids dumps and backups",
		    (int)name.len, name.ptr);
	session_reject(s->fleet->o, name, s->walk->command, "the dump and read permissions", line);
}

static bool
may_outlast_moment(const struct stream *s)
{
	return s->has_moment && (s->walk->are_moments_optional || s->walk->can_restart != NULL);
}

/* Handles a LINE that ends the stream early. */
static void
fail(struct stream *s, struct slice line)
{
	s->is_busy = slice_has_prefix(line, "SERVER_ERROR a long transaction");
	if (s->is_busy)
		s->why = "a long transaction or script, or eight other backups, are running";
	else if (slice_has_prefix(line, "SERVER_ERROR no room"))
		s->why = "the disk of the node's --data-dir is too full or too slow for the items "
			 "that have changed during the backup";
	else if (slice_has_prefix(line, "SERVER_ERROR the cluster is changing"))
		s->why = "the node has lost its lease or some of its keys";
	else if (slice_has_prefix(line, "SERVER_ERROR out of memory"))
		s->why = "the node is out of memory";
	else if (slice_has_prefix(line, "ERROR Too many"))
		s->why = "too many open connections";
	else
		reject(s, line);
	s->is_busy |= may_outlast_moment(s);
}

static bool
is_expected(const struct stream *s, uint64_t digest, uint64_t node_id)
{
	const struct topology *t = s->fleet->topology;

	if (t == NULL)
		return digest == 0 && node_id == 0;
	return digest == topology_digest(t) && node_id == topology_node(t, s->node)->id;
}

static void
read_flags(struct stream *s, struct slice words)
{
	while (words.len > 0) {
		const struct slice word = slice_take_until(&words, ' ');

		s->uses_high_databases |= slice_is(word, "h");
		s->has_moment |= slice_is(word, "m");
		s->has_old_peer |= slice_is(word, "o");
	}
}

void
stream_probe(struct stream *s)
{
	const struct address address = fleet_address(s->fleet, s->node);
	const struct slice request = SLICE_LITERAL("backup probe\r\n");
	struct slice line;

	if (!session_open(&s->session, s->fleet->o, &address, request, &line))
		s->has_moment = true;
	else if (slice_take_prefix(&line, "OK "))
		read_flags(s, line);
	session_close(&s->session);
}

/* Releases before 0.5.0 reject the word "moment". LINE is NULL without a reply. */
static bool
does_without_moment(const struct stream *s, const struct slice *line)
{
	if (line == NULL)
		return s->walk->are_moments_optional && !session_was_refused(&s->session);
	if (slice_has_prefix(*line, "SERVER_ERROR"))
		return s->walk->are_moments_optional;
	return slice_has_prefix(*line, "CLIENT_ERROR bad command line");
}

static bool
ask(struct stream *s, struct slice *line)
{
	const struct address address = fleet_address(s->fleet, s->node);
	const struct options *o = s->fleet->o;

	if (s->wants_moment) {
		const bool has_reply = session_open(
		    &s->session, o, &address, SLICE_LITERAL("backup moment\r\n"), line);

		if (!does_without_moment(s, has_reply ? line : NULL))
			return has_reply;
	}
	return session_open(&s->session, o, &address, SLICE_LITERAL("backup\r\n"), line);
}

void
stream_begin(struct stream *s)
{
	const struct slice name = fleet_name(s->fleet, s->node);
	struct slice line, rest;
	uint64_t numbers[3];

	if (!ask(s, &line)) {
		s->why = s->session.why;
		if (session_was_refused(&s->session))
			die(STATUS_REFUSED, "%.*s: %s", (int)name.len, name.ptr, s->why);
		return;
	}
	rest = line;
	if (!backup_line_take(&rest, SLICE_LITERAL("OK"), numbers, 3))
		fail(s, line);
	else if (!is_expected(s, numbers[0], numbers[1]))
		s->why = "the node has a different topology";
	else
		s->estimate = numbers[2];
	if (s->why == NULL)
		read_flags(s, rest);
	else
		session_close(&s->session);
}

/* The node has sent all items but COUNT. Another attempt would succeed, and hide the loss. */
static void
end_with_loss(struct stream *s, struct slice count)
{
	const struct slice name = fleet_name(s->fleet, s->node);

	if (s->walk->fails_on_loss)
		die(STATUS_REFUSED,
		    "%.*s: %.*s of the items on flash were unreadable, or overwritten before they were "
		    "sent; %s. Check `ringctl stats flash` on that node, and repeat the command",
		    (int)name.len, name.ptr, (int)count.len, count.ptr, s->walk->outcome);
	s->is_complete = true;
}

/* Returns false at the end of the stream, whether that is complete or not. */
static bool
next_item(struct stream *s, struct item_reader *reader, struct logfile_record *item)
{
	struct slice line;

	switch (item_reader_next(reader, item, &line)) {
	case ITEM_READER_ITEM:
		return true;
	case ITEM_READER_END:
		s->is_complete = true;
		break;
	case ITEM_READER_LINE:
		if (slice_take_prefix(&line, "SERVER_ERROR items lost on flash: "))
			end_with_loss(s, line);
		else
			fail(s, line);
		break;
	case ITEM_READER_FAILED:
		s->why = s->session.why;
		break;
	}
	return false;
}

static enum walk_kind
kind_of(const struct logfile_record *record)
{
	if (record->type == LOGFILE_FUNCTIONS)
		return WALK_FUNCTIONS;
	if (key_name_is_hidden(record->key))
		return WALK_HIDDEN;
	return record->type == LOGFILE_STRING ? WALK_STRING : WALK_STRUCTURE;
}

/* Moves the tail of a long key from ITEM's value to its key, whose bytes are then in KEY. */
static void
join_key(struct walk_item *item, size_t tail_len, struct buffer *key)
{
	const size_t present = tail_len < item->value.len ? tail_len : item->value.len;

	buffer_put(key, item->key.ptr, item->key.len);
	memcpy(memset(buffer_reserve(key, tail_len), 0, tail_len), item->value.ptr, present);
	key->len += tail_len;
	slice_advance(&item->value, present);
	item->key = buffer_bytes(key);
}

void
walk_visit_record(const struct walk *walk, unsigned lane, const struct logfile_record *record)
{
	const struct key_parts parts = key_name_parse(record->key);
	struct walk_item item = {.kind = kind_of(record),
	    .database = parts.db,
	    .key = parts.head,
	    .value = record->value,
	    .flags = record->flags,
	    .expires_ms = record->expiry * UINT64_C(1000) + record->ms - (record->ms != 0),
	    .record = record};
	struct buffer key = {0};

	if (parts.tail_len > 0)
		join_key(&item, parts.tail_len, &key);
	walk->visit(walk->context, lane, &item);
	buffer_fini(&key);
}

static bool
is_abandoned(const struct stream *s)
{
	return s->is_abandoned != NULL && __atomic_load_n(s->is_abandoned, __ATOMIC_RELAXED);
}

static bool
may_be_continued(const struct stream *s)
{
	return may_outlast_moment(s) || (s->fleet->topology != NULL && s->is_abandoned == NULL);
}

void
stream_copy(struct stream *s, const struct coverage *coverage, bool *has_functions)
{
	struct logfile_record item;
	struct item_reader reader = {.session = &s->session};

	while (!is_abandoned(s) && next_item(s, &reader, &item)) {
		if (item.type == LOGFILE_FUNCTIONS) {
			if (!__atomic_exchange_n(has_functions, true, __ATOMIC_RELAXED))
				walk_visit_record(s->walk, s->node, &item);
			continue;
		}
		if (!coverage_lacks(coverage, s->fleet, item.key))
			continue;
		if (may_be_continued(s))
			key_hashes_add(&s->hashes, item.key);
		walk_visit_record(s->walk, s->node, &item);
	}
	session_close(&s->session);
	if (s->why != NULL && s->is_abandoned != NULL && walk_would_restart(s->walk))
		__atomic_store_n(s->is_abandoned, true, __ATOMIC_RELAXED);
	item_reader_fini(&reader);
	if (s->walk->end_lane != NULL)
		s->walk->end_lane(s->walk->context, s->node);
}

void
stream_fini(struct stream *s)
{
	session_close(&s->session);
	key_hashes_fini(&s->hashes);
}
