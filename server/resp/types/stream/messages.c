/* server/resp/types/stream/messages.c: the commands that add, remove and list messages. */
#include <string.h>

#include "server/resp/types/stream/common.h"

#define DEFAULT_LIMIT_BLOCKS INT64_C(100)

/* So few messages are removed between two checks for a pause, because each may be large. */
#define TRIM_STEP 16u

/* ---------------------------------------------------------------- XADD and XTRIM */

struct trim {
	enum { TRIM_NONE, TRIM_MAXLEN, TRIM_MINID } by;
	bool is_approximate, has_limit;
	int64_t maxlen, limit;
	struct stream_id minid;
	uint32_t total, done; /* messages to remove */
};

struct add {
	struct trim trim;
	struct stream_id id;
	bool has_ms, has_seq, must_exist;
	uint32_t first_word;
};

static bool
is_trim_option(const struct resp_call *call, uint32_t i)
{
	return i + 1 < call->argc &&
	    (resp_word_is(call->argv[i], "maxlen") || resp_word_is(call->argv[i], "minid") ||
		resp_word_is(call->argv[i], "limit"));
}

/* Moves *I to the option's last word. */
static bool
take_trim_option(const struct resp_call *call, uint32_t *i, struct trim *t)
{
	const struct slice name = call->argv[(*i)++], next = call->argv[*i];
	struct conn *c = call->conn;

	if (resp_word_is(name, "limit")) {
		t->has_limit = true;
		return resp_integer_arg(call, *i, &t->limit) &&
		    (t->limit >= 0 || stream_refuse(c, "ERR The LIMIT argument must be >= 0."));
	}
	if (t->by != TRIM_NONE)
		return stream_refuse(c,
		    RESP_SYNTAX_ERROR
		    ", MAXLEN and MINID options at the same time are not compatible");
	t->by = resp_word_is(name, "maxlen") ? TRIM_MAXLEN : TRIM_MINID;
	t->is_approximate = slice_is(next, "~");
	if (*i + 1 < call->argc && (t->is_approximate || slice_is(next, "=")))
		++*i;
	if (t->by == TRIM_MINID)
		return stream_id_arg(c, call->argv[*i], &t->minid);
	return resp_integer_arg(call, *i, &t->maxlen) &&
	    (t->maxlen >= 0 || stream_refuse(c, "ERR The MAXLEN argument must be >= 0."));
}

static bool
check_trim(struct conn *c, const struct trim *t, bool is_required)
{
	if (t->by == TRIM_NONE && t->limit > 0)
		return stream_refuse(c,
		    RESP_SYNTAX_ERROR
		    ", LIMIT cannot be used without specifying a trimming strategy");
	if (t->by == TRIM_NONE && is_required)
		return stream_refuse(
		    c, RESP_SYNTAX_ERROR ", XTRIM must be called with a trimming strategy");
	if (t->has_limit && !t->is_approximate)
		return stream_refuse(
		    c, RESP_SYNTAX_ERROR ", LIMIT cannot be used without the special ~ option");
	return true;
}

/* Rounds N down to the end of a block. Blocks are counted from the first message ever added. */
static uint32_t
whole_blocks(struct structure *s, const struct stream_meta *meta, uint32_t block, uint32_t n)
{
	const size_t fit =
	    STREAM_BLOCK_BYTES / (structure_value_len(s, s->count - meta->length) + 1);
	uint32_t rest;

	if (n == meta->length || fit == 0)
		return n;
	rest = (uint32_t)((meta->entries_added - meta->length + n) % (fit < block ? fit : block));
	return n > rest ? n - rest : 0;
}

static uint32_t
count_surplus(
    struct structure *s, const struct stream_meta *meta, uint32_t block, const struct trim *t)
{
	const int64_t limit = t->has_limit ? t->limit : DEFAULT_LIMIT_BLOCKS * block;
	uint64_t kept = (uint64_t)t->maxlen;
	uint32_t n;

	if (t->by == TRIM_MINID)
		kept = stream_messages(s, (struct stream_range){t->minid, STREAM_ID_MAX}).count;
	if (kept >= meta->length)
		return 0;
	n = meta->length - (uint32_t)kept;
	if (!t->is_approximate)
		return n;
	return whole_blocks(s, meta, block, limit > 0 && limit < n ? (uint32_t)limit : n);
}

/* False if it has paused. */
static bool
trim_some(struct collection *k, struct trim *t)
{
	struct stream_meta meta = stream_meta(&k->s);

	if (!k->is_resumed)
		t->total = count_surplus(&k->s, &meta, stream_block(k->conn), t);
	if (t->total == 0)
		return true;
	do {
		const uint32_t n = t->total - t->done < TRIM_STEP ? t->total - t->done : TRIM_STEP;

		structure_remove(&k->s, k->s.count - meta.length, n);
		meta.length -= n;
		t->done += n;
	} while (t->done < t->total && !collection_pause(k));
	stream_put_meta(&k->s, &meta);
	return t->done == t->total;
}

static void
trim_body(struct collection *k, void *state)
{
	struct trim *t = state;

	if (trim_some(k, t))
		resp_integer(k->conn, t->total);
}

void
resp_exec_xtrim(const struct resp_call *call)
{
	struct trim t = {0};

	for (uint32_t i = 2; i < call->argc; i++) {
		if (!is_trim_option(call, i)) {
			resp_syntax_error(call->conn);
			return;
		}
		if (!take_trim_option(call, &i, &t))
			return;
	}
	if (check_trim(call->conn, &t, true))
		collection_write(call, STORE_STREAM, NOTIFY_XTRIM, trim_body, &t, sizeof(t));
}

static bool
choose_id(struct collection *k, struct add *a)
{
	const struct stream_id last = stream_last_id(&k->s);
	struct stream_id next = last;

	if (!stream_id_increment(&next))
		return stream_refuse(k->conn,
		    "ERR The stream has exhausted the last possible ID, unable to add more items");
	if (!a->has_ms)
		a->id.ms = (uint64_t)stream_now(k->conn);
	if (a->has_ms ? !a->has_seq && a->id.ms == next.ms : a->id.ms <= last.ms)
		a->id = next;
	return stream_id_less(last, a->id) ||
	    stream_refuse(k->conn,
		"ERR The ID specified in XADD is equal or smaller than the target stream top item");
}

/* False if it has replied instead. */
static bool
append(struct collection *k, struct add *a)
{
	if (a->must_exist && !k->s.found) {
		resp_null(k->conn);
		return false;
	}
	if (!choose_id(k, a))
		return false;
	for (uint32_t i = a->first_word; i < k->call->argc; i++)
		stream_add_word(k->notes, k->call->argv[i]);
	stream_append(&k->s, a->id, buffer_bytes(k->notes));
	return true;
}

static void
add_body(struct collection *k, void *state)
{
	struct add *a = state;

	if (!k->is_resumed && !append(k, a))
		return;
	if (a->trim.by == TRIM_NONE || trim_some(k, &a->trim))
		stream_reply_id(k->conn, a->id);
	if (a->trim.total > 0 && !k->is_resumed)
		k->then = NOTIFY_XTRIM;
}

/* Also accepts "*" and "ms-*". */
static bool
new_id_arg(struct conn *c, struct slice text, struct add *a)
{
	if (slice_is(text, "*"))
		return true;
	a->has_ms = true;
	a->has_seq = text.len < 2 || text.ptr[text.len - 1] != '*' ||
	    memchr(text.ptr, '-', text.len) != text.ptr + text.len - 2;
	if (!a->has_seq)
		text.len -= 2;
	return stream_id_arg(c, text, &a->id);
}

void
resp_exec_xadd(const struct resp_call *call)
{
	struct conn *c = call->conn;
	struct add a = {0};
	uint32_t i = 2;

	for (; i < call->argc; i++) {
		if (resp_word_is(call->argv[i], "nomkstream"))
			a.must_exist = true;
		else if (!is_trim_option(call, i))
			break;
		else if (!take_trim_option(call, &i, &a.trim))
			return;
	}
	if ((i < call->argc && !new_id_arg(c, call->argv[i], &a)) || !check_trim(c, &a.trim, false))
		return;
	a.first_word = i + 1;
	if (a.first_word >= call->argc || (call->argc - a.first_word) % 2 != 0)
		resp_arity_error(call);
	else if (a.has_seq && stream_id_equal(a.id, STREAM_ID_MIN))
		resp_error(c, "ERR The ID specified in XADD must be greater than 0-0");
	else
		collection_write(call, STORE_STREAM, NOTIFY_XADD, add_body, &a, sizeof(a));
}

/* ---------------------------------------------------------------- XDEL */

struct deletion {
	uint32_t next, deleted;
};

static void
delete_body(struct collection *k, void *state)
{
	struct stream_meta meta = stream_meta(&k->s);
	struct deletion *d = state;
	const uint32_t before = d->deleted;

	if (k->s.found && !k->is_resumed && !stream_check_ids(k, d->next))
		return;
	do {
		struct stream_id id;
		uint32_t rank;

		if (!stream_parse_id(k->call->argv[d->next], 0, &id) ||
		    !stream_find_message(&k->s, id, &rank))
			continue;
		structure_remove(&k->s, rank, 1);
		if (stream_id_less(meta.max_deleted_id, id))
			meta.max_deleted_id = id;
		meta.length--;
		d->deleted++;
	} while (++d->next < k->call->argc && !collection_pause(k));
	if (d->deleted > before)
		stream_put_meta(&k->s, &meta);
	if (d->next == k->call->argc)
		resp_integer(k->conn, d->deleted);
}

void
resp_exec_xdel(const struct resp_call *call)
{
	const struct deletion d = {.next = 2};

	collection_write(call, STORE_STREAM, NOTIFY_XDEL, delete_body, &d, sizeof(d));
}

/* ---------------------------------------------------------------- XSETID */

#define SETID_BELOW "ERR The ID specified in XSETID is smaller than "

struct setid {
	struct stream_id last, max_deleted;
	int64_t added; /* -1 = unchanged */
};

static void
setid_body(struct collection *k, void *state)
{
	struct stream_meta meta = stream_meta(&k->s);
	const struct setid *to = state;

	if (!stream_must_exist(k))
		return;
	if (stream_id_less(to->last, meta.max_deleted_id)) {
		resp_error(k->conn, SETID_BELOW "current max_deleted_entry_id");
	} else if (meta.length > 0 &&
	    stream_id_less(to->last, stream_id_at(&k->s, k->s.count - 1))) {
		resp_error(k->conn, SETID_BELOW "the target stream top item");
	} else if (to->added >= 0 && to->added < meta.length) {
		resp_error(k->conn,
		    "ERR The entries_added specified in XSETID is smaller than the target stream length");
	} else {
		const bool lowers = to->added >= 0 && (uint64_t)to->added < meta.entries_added;

		meta.last_id = to->last;
		if (to->added >= 0)
			meta.entries_added = (uint64_t)to->added;
		if (!stream_id_equal(to->max_deleted, STREAM_ID_MIN))
			meta.max_deleted_id = to->max_deleted;
		stream_put_meta(&k->s, &meta);
		if (lowers)
			stream_limit_groups(&k->s, &meta);
		resp_ok(k->conn);
	}
}

static bool
setid_option(const struct resp_call *call, uint32_t i, struct setid *to)
{
	struct conn *c = call->conn;

	if (i + 1 < call->argc && resp_word_is(call->argv[i], "entriesadded"))
		return resp_integer_arg(call, i + 1, &to->added) &&
		    (to->added >= 0 || stream_refuse(c, "ERR entries_added must be positive"));
	if (i + 1 == call->argc || !resp_word_is(call->argv[i], "maxdeletedid"))
		return stream_refuse(c, RESP_SYNTAX_ERROR);
	if (!stream_id_arg(c, call->argv[i + 1], &to->max_deleted))
		return false;
	return !stream_id_less(to->last, to->max_deleted) ||
	    stream_refuse(c, SETID_BELOW "the provided max_deleted_entry_id");
}

void
resp_exec_xsetid(const struct resp_call *call)
{
	struct setid to = {.added = -1};

	if (!stream_id_arg(call->conn, call->argv[2], &to.last))
		return;
	for (uint32_t i = 3; i < call->argc; i += 2)
		if (!setid_option(call, i, &to))
			return;
	collection_write(call, STORE_STREAM, NOTIFY_XSETID, setid_body, &to, sizeof(to));
}

/* ---------------------------------------------------------------- XLEN, XRANGE and XREVRANGE */

static void
length_body(struct collection *k, void *state)
{
	(void)state;
	resp_integer(k->conn, stream_length(&k->s));
}

void
resp_exec_xlen(const struct resp_call *call)
{
	collection_read(call, STORE_STREAM, length_body, NULL, 0);
}

struct listing {
	struct stream_range range;
	struct stream_span left;
	int64_t limit;
	bool is_reverse;
};

static void
list_body(struct collection *k, void *state)
{
	struct listing *l = state;

	if (k->s.found && l->limit <= 0) {
		resp_null_array(k->conn);
		return;
	}
	if (!k->is_resumed) {
		const struct stream_span all = stream_messages(&k->s, l->range);

		l->left = stream_span_limit(all, (uint64_t)l->limit);
		if (l->is_reverse)
			l->left.rank += all.count - l->left.count;
		resp_array(k->conn, l->left.count);
	}
	while (l->left.count > 0 && !collection_pause(k))
		stream_reply_message(
		    k, l->is_reverse ? l->left.rank + --l->left.count : stream_span_take(&l->left));
}

static void
list(const struct resp_call *call, bool is_reverse)
{
	struct listing l = {.limit = INT64_MAX, .is_reverse = is_reverse};

	if (!stream_range_arg(call->conn, call->argv[is_reverse ? 3 : 2],
		call->argv[is_reverse ? 2 : 3], &l.range))
		return;
	for (uint32_t i = 4; i < call->argc; i += 2) {
		if (i + 1 == call->argc || !resp_word_is(call->argv[i], "count")) {
			resp_syntax_error(call->conn);
			return;
		}
		if (!resp_integer_arg(call, i + 1, &l.limit))
			return;
	}
	collection_read(call, STORE_STREAM, list_body, &l, sizeof(l));
}

void
resp_exec_xrange(const struct resp_call *call)
{
	list(call, false);
}

void
resp_exec_xrevrange(const struct resp_call *call)
{
	list(call, true);
}
