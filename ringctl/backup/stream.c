/* ringctl/backup/stream.c: see stream.h. */
#include "ringctl/backup/stream.h"

#include "base/key_name.h"
#include "base/number.h"

_Noreturn static void
reject(const struct stream *s, struct slice line)
{
	const struct slice name = fleet_name(s->fleet, s->node);

	if (slice_is(line, "CLIENT_ERROR backup not allowed"))
		die(STATUS_REFUSED, "%.*s was started with -X, which forbids dumps and backups",
		    (int)name.len, name.ptr);
	session_reject(s->fleet->o, name, s->walk->command, "the dump and read permissions", line);
}

/* Handles a LINE that ends the stream early. */
static void
fail(struct stream *s, struct slice line)
{
	if (slice_has_prefix(line, "SERVER_ERROR the cluster is changing"))
		s->why = "the node has lost its lease or some of its keys";
	else if (slice_has_prefix(line, "SERVER_ERROR out of memory"))
		s->why = "the node is out of memory";
	else if (slice_has_prefix(line, "ERROR Too many"))
		s->why = "too many open connections";
	else
		reject(s, line);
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

void
stream_begin(struct stream *s)
{
	const struct address address = fleet_address(s->fleet, s->node);
	const struct slice name = fleet_name(s->fleet, s->node);
	struct slice line, rest;
	uint64_t numbers[3];

	if (!session_open(&s->session, s->fleet->o, &address, SLICE_LITERAL("backup\r\n"), &line)) {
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
	s->uses_high_databases = slice_is(slice_take_until(&rest, ' '), "h");
	if (s->why != NULL)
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
		leads->len = 0;
	if (slice_is(line, "VOID") || slice_is(line, "MORE"))
		return true;
	if (!take_numbers(&line, SLICE_LITERAL("LEAD"), &len, 1) || len > LOGFILE_VALUE_MAX)
		return false;
	lead.value.len = (size_t)len;
	if (read_bytes(s, &lead))
		buffer_put(leads, lead.value.ptr, lead.value.len);
	return true;
}

/* Returns false at the end of the stream, whether that is complete or not. */
static bool
next_item(struct stream *s, struct logfile_record *item, struct buffer *leads)
{
	struct slice line;

	buffer_reset(leads, LOGFILE_PAYLOAD_MAX);
	while (session_line(&s->session, &line)) {
		if (parse_item(line, item)) {
			if (read_bytes(s, item))
				return true;
		} else if (!read_between(s, line, leads)) {
			if (!slice_is(line, "END"))
				fail(s, line);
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

static void
visit(const struct stream *s, const struct logfile_record *record)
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
	s->walk->visit(s->walk->context, s->node, &item);
	buffer_fini(&key);
}

void
stream_copy(struct stream *s, const struct coverage *coverage, bool *has_functions)
{
	struct logfile_record item;
	struct buffer leads = {0};

	while (next_item(s, &item, &leads)) {
		if (leads.len > 0 && item.type != LOGFILE_STRING) {
			buffer_put(&leads, item.value.ptr, item.value.len);
			item.value = buffer_bytes(&leads);
		}
		if (item.type == LOGFILE_FUNCTIONS) {
			if (!__atomic_exchange_n(has_functions, true, __ATOMIC_RELAXED))
				visit(s, &item);
			continue;
		}
		if (!coverage_lacks(coverage, s->fleet, item.key))
			continue;
		if (s->fleet->topology != NULL)
			key_hashes_add(&s->hashes, item.key);
		visit(s, &item);
	}
	session_close(&s->session);
	buffer_fini(&leads);
	if (s->walk->end_lane != NULL)
		s->walk->end_lane(s->walk->context, s->node);
}

void
stream_fini(struct stream *s)
{
	session_close(&s->session);
	key_hashes_fini(&s->hashes);
}
