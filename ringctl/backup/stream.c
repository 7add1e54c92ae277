/* ringctl/backup/stream.c: see stream.h. */
#include "ringctl/backup/stream.h"

#include "base/key_name.h"
#include "base/number.h"
#include "ringctl/backup/parts.h"

/* What has arrived of the structures that do not come in one ITEM. */
struct pieces {
	struct buffer leads;
	struct parts parts;
	struct buffer joined; /* the last item that was made of parts */
};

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

/* Takes "WORD N1 N2 ...", with COUNT numbers, off the front of LINE. */
static bool
take_numbers(struct slice *line, struct slice word, uint64_t *numbers, unsigned count)
{
	if (!slice_equal(slice_take_until(line, ' '), word))
		return false;
	for (unsigned i = 0; i < count; i++)
		if (!number_parse_u64(slice_take_until(line, ' '), &numbers[i]))
			return false;
	return true;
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
	if (!take_numbers(&rest, SLICE_LITERAL("OK"), numbers, 3))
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

/* Reads a word that follows the numbers of an ITEM line. */
static bool
parse_extra(struct slice word, struct logfile_record *item)
{
	uint64_t at;

	if (slice_is(word, "h"))
		return true;
	if (slice_is(word, "b")) {
		item->marks = LOGFILE_TAGGED;
		return true;
	}
	if (slice_take_prefix(&word, "t")) {
		item->type = number_parse_u64(word, &at) && at <= UINT8_MAX ? (uint8_t)at : 0;
		return item->type != LOGFILE_STRING;
	}
	if (!slice_take_prefix(&word, "p") || !number_parse_u64(word, &at) || at < 1000)
		return false;
	item->expiry = at / 1000 < UINT32_MAX ? (uint32_t)(at / 1000) : UINT32_MAX;
	item->ms = (uint16_t)(at % 1000 + 1);
	return true;
}

/* Reads an ITEM line into ITEM, with the lengths of key and value but not their bytes. */
static bool
parse_item(struct slice line, struct logfile_record *item)
{
	uint64_t n[4];

	if (!take_numbers(&line, SLICE_LITERAL("ITEM"), n, 4) || n[0] - 1 >= LOGFILE_KEY_MAX ||
	    n[1] > UINT32_MAX || n[3] > LOGFILE_VALUE_MAX)
		return false;
	*item = (struct logfile_record){
	    .kind = LOGFILE_PUT,
	    .cause = LOGFILE_BY_SNAPSHOT,
	    .key.len = (size_t)n[0],
	    .flags = (uint32_t)n[1],
	    .expiry = n[2] < UINT32_MAX ? (uint32_t)n[2] : UINT32_MAX,
	    .value.len = (size_t)n[3],
	};
	while (line.len > 0)
		if (!parse_extra(slice_take_until(&line, ' '), item))
			return false;
	return true;
}

static bool
read_bytes(struct stream *s, struct logfile_record *item)
{
	struct slice bytes;

	if (!session_bytes(&s->session, item->key.len + item->value.len + 2, &bytes))
		return false;
	item->key.ptr = bytes.ptr;
	item->value.ptr = bytes.ptr + item->key.len;
	return memcmp(bytes.ptr + bytes.len - 2, "\r\n", 2) == 0 ||
	    session_fail(&s->session, "a value does not have the announced length");
}

/* Handles a LINE between two items, or returns false. LEADS collects the beginning of a structure. */
static bool
read_between(struct stream *s, struct slice line, struct buffer *leads)
{
	struct logfile_record lead = {0};
	uint64_t len;

	if (slice_is(line, "VOID"))
		buffer_reset(leads, LOGFILE_PAYLOAD_MAX);
	if (slice_is(line, "VOID") || slice_is(line, "MORE"))
		return true;
	if (!take_numbers(&line, SLICE_LITERAL("LEAD"), &len, 1) || len > LOGFILE_VALUE_MAX)
		return false;
	lead.value.len = (size_t)len;
	if (read_bytes(s, &lead))
		buffer_put(leads, lead.value.ptr, lead.value.len);
	return true;
}

/* Makes ITEM of the parts of TREE. The first is an ITEM whose value is only the tail of its key. */
static bool
join_parts(struct pieces *p, uint64_t tree, struct logfile_record *item)
{
	struct slice rest;
	size_t key_at;

	parts_take_first(&p->parts, tree, &p->joined);
	rest = buffer_bytes(&p->joined);
	if (!parse_item(slice_take_until(&rest, '\r'), item) || !slice_take_prefix(&rest, "\n") ||
	    rest.len != item->key.len + item->value.len + 2)
		return false;
	key_at = p->joined.len - rest.len;
	p->joined.len -= 2;
	if (item->type == LOGFILE_STRING)
		parts_take_string(&p->parts, tree, &p->joined);
	else if (!parts_take_object(&p->parts, tree, item->type, &p->joined))
		return false;
	item->key.ptr = p->joined.data + key_at;
	item->value = buffer_bytes(&p->joined);
	slice_advance(&item->value, key_at + item->key.len);
	return true;
}

/* Reads what follows the PART in LINE. Returns whether that completes an ITEM. */
static bool
read_part(struct stream *s, struct slice line, struct pieces *p, struct logfile_record *item)
{
	enum parts_result result = PARTS_MALFORMED;
	uint64_t n[4];

	if (take_numbers(&line, SLICE_LITERAL("PART"), n, 4) && n[3] <= SIZE_MAX / 4) {
		struct logfile_record part = {.value.len = (size_t)n[3]};

		if (!read_bytes(s, &part))
			return false;
		result = parts_add(&p->parts, (struct part_place){n[0], n[1], n[2]}, part.value);
	}
	if (result == PARTS_MORE)
		return false;
	if (result == PARTS_COMPLETE && join_parts(p, n[0], item))
		return true;
	return session_fail(&s->session, "a part of a structure is malformed");
}

static bool
read_item(struct stream *s, struct buffer *leads, struct logfile_record *item)
{
	if (!read_bytes(s, item))
		return false;
	if (leads->len > 0 && item->type != LOGFILE_STRING) {
		buffer_put(leads, item->value.ptr, item->value.len);
		item->value = buffer_bytes(leads);
	}
	return true;
}

/* Returns false at the end of the stream, whether that is complete or not. */
static bool
next_item(struct stream *s, struct logfile_record *item, struct pieces *p)
{
	struct slice line;

	buffer_reset(&p->leads, LOGFILE_PAYLOAD_MAX);
	buffer_reset(&p->joined, LOGFILE_PAYLOAD_MAX);
	while (session_line(&s->session, &line)) {
		if (parse_item(line, item)) {
			if (read_item(s, &p->leads, item))
				return true;
		} else if (slice_has_prefix(line, "PART ")) {
			if (read_part(s, line, p, item))
				return true;
		} else if (!read_between(s, line, &p->leads)) {
			if (!slice_is(line, "END"))
				fail(s, line);
			else if (p->parts.incomplete > 0)
				s->why = "a part of a structure is missing";
			s->is_complete = s->why == NULL;
			return false;
		}
	}
	s->why = s->session.why;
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
	struct pieces pieces = {0};

	while (!is_abandoned(s) && next_item(s, &item, &pieces)) {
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
	buffer_fini(&pieces.leads);
	buffer_fini(&pieces.joined);
	parts_fini(&pieces.parts);
	if (s->walk->end_lane != NULL)
		s->walk->end_lane(s->walk->context, s->node);
}

void
stream_fini(struct stream *s)
{
	session_close(&s->session);
	key_hashes_fini(&s->hashes);
}
