/* ringctl/export/convert.c: see convert.h.
 *
 * Nodes send lists, sets, sorted sets and plain hashes in encodings that every release loads. Only
 * streams and hashes whose fields expire are encoded anew.
 */
#include "ringctl/export/convert.h"

#include "base/number.h"
#include "ringctl/progress.h"

/* ---------------------------------------------------------------- events */

static bool
take_event(struct events *e, struct rdb_event *event)
{
	const enum rdb_status status = rdb_next(&e->reader, &e->rest, event);

	if (status != RDB_OK && status != RDB_END)
		die(STATUS_REFUSED,
		    "cannot read key %s as its node has sent it; use the ringctl of the nodes' release",
		    json_string_value(skips_key_text(e->item->database, e->item->key)));
	return status == RDB_OK;
}

void
events_init(struct events *e, const struct walk_item *item, uint64_t now_ms)
{
	struct rdb_event head;

	*e = (struct events){.item = item,
	    .rest = item->value,
	    .now_ms = (int64_t)now_ms,
	    .reader.string_max = SIZE_MAX / 2};
	(void)take_event(e, &head);
	ASSERT(head.kind == RDB_NOTHING);
}

bool
events_next(struct events *e, struct rdb_event *event)
{
	while (take_event(e, event))
		if (event->kind == RDB_MEMBER
			? event->n.time_ms == 0 || event->n.time_ms > e->now_ms
			: event->kind != RDB_NOTHING)
			return true;
	rdb_reader_fini(&e->reader);
	return false;
}

/* ---------------------------------------------------------------- encoding anew */

struct survey {
	uint64_t fields, expiring;
	int64_t earliest_ms, latest_ms;
	enum rdb_version needs; /* of a stream */
};

static struct survey
survey(const struct walk_item *item, uint64_t now_ms)
{
	struct survey s = {.earliest_ms = INT64_MAX, .needs = RDB_REDIS_5};
	struct rdb_event e;
	struct events events;

	for (events_init(&events, item, now_ms); events_next(&events, &e);) {
		s.fields += e.kind == RDB_MEMBER;
		if (e.kind == RDB_MEMBER && e.n.time_ms != 0) {
			s.expiring++;
			s.earliest_ms = e.n.time_ms < s.earliest_ms ? e.n.time_ms : s.earliest_ms;
			s.latest_ms = e.n.time_ms > s.latest_ms ? e.n.time_ms : s.latest_ms;
		} else if (e.kind == RDB_CONSUMER && e.n.active_ms != e.n.time_ms) {
			s.needs = RDB_REDIS_7_2;
		} else if (s.needs == RDB_REDIS_5 &&
		    (e.kind == RDB_GROUP ||
			(e.kind == RDB_META &&
			    (e.n.added != e.n.count ||
				(e.n.deleted_id.ms | e.n.deleted_id.seq) != 0)))) {
			s.needs = RDB_REDIS_7_0;
		}
	}
	return s;
}

static void
encode(struct converter *c, struct walk_item *item, uint64_t now_ms, enum rdb_type type,
    int64_t base_ms)
{
	struct rdb_event e;
	struct events events;

	rdb_writer_begin(&c->writer, type, base_ms);
	for (events_init(&events, item, now_ms); events_next(&events, &e);)
		rdb_writer_add(&c->writer, &e);
	item->value = rdb_writer_end(&c->writer);
	(void)allocated(c->writer.out.failed ? NULL : c);
}

/* If the fields lose their TTLs and all had one, the hash at least ends with the last of them. */
static bool
convert_hash(struct converter *c, struct walk_item *item, enum rdb_version *needs)
{
	const enum rdb_version most = release_rdb_version(c->x->release);
	const uint64_t now_ms = realtime_ms();
	const struct survey s = survey(item, now_ms);
	enum rdb_type type = RDB_TYPE_HASH;

	if (s.fields == 0) {
		export_skip(c->x, SKIP_EXPIRED, item);
		return false;
	}
	if (s.expiring > 0 && most >= RDB_REDIS_7_4) {
		*needs = most;
		type = most == RDB_VALKEY_9 ? RDB_TYPE_HASH_DEADLINES : RDB_TYPE_HASH_OFFSETS;
	} else if (s.expiring > 0) {
		export_skip(c->x, SKIP_FIELD_TTLS, item);
		if (s.expiring == s.fields &&
		    (item->expires_ms == 0 || item->expires_ms > (uint64_t)s.latest_ms))
			item->expires_ms = (uint64_t)s.latest_ms;
	}
	encode(c, item, now_ms, type, s.earliest_ms);
	return true;
}

static void
convert_stream(struct converter *c, struct walk_item *item, enum rdb_version *needs)
{
	static const enum rdb_type types[] = {
	    RDB_TYPE_STREAM, RDB_TYPE_STREAM_2, RDB_TYPE_STREAM_3};
	static const char *const losses[] = {
	    "streams lose entries-added, max-deleted-entry-id and their groups' lag, which "
	    "Redis has from 7.0 on",
	    "the consumers of streams lose their \"inactive\" time, which Redis has from 7.2 on"};
	const enum rdb_version most = release_rdb_version(c->x->release);

	*needs = survey(item, 0).needs;
	if (*needs > most) {
		*needs = most;
		if (!c->has_noted[most - RDB_REDIS_5])
			progress_note("%s%s", losses[most - RDB_REDIS_5],
			    c->x->release.number == 0 ? "; --release=redis-7.2 keeps it" : "");
		c->has_noted[most - RDB_REDIS_5] = true;
	}
	encode(c, item, 0, types[*needs - RDB_REDIS_5], 0);
}

bool
convert(struct converter *c, struct walk_item *item, enum rdb_version *needs)
{
	const int type =
	    item->kind == WALK_STRUCTURE && item->value.len > 0 ? item->value.ptr[0] : -1;

	*needs = RDB_REDIS_5;
	if (item->flags != 0)
		export_skip(c->x, SKIP_FLAGS, item);
	if (type == RDB_TYPE_STREAM_2 || type == RDB_TYPE_STREAM_3)
		convert_stream(c, item, needs);
	return type != RDB_TYPE_HASH_DEADLINES || convert_hash(c, item, needs);
}

void
converter_fini(struct converter *c)
{
	rdb_writer_fini(&c->writer);
}
