/* ringctl/replay/streams.c: XDELEX and XACKDEL of Redis 8.2, as XACK and XDEL.
 *
 * What they delete depends on the consumer groups, so the target is asked for those. That takes a
 * round trip, which only a log can afford; a live source is asked for the whole key instead.
 */
#include "proto/resp/table.h"
#include "ringctl/replay/impl.h"

#define WORD(text) SLICE_LITERAL(text)

struct deletion {
	struct replay *r;
	unsigned db;
	struct slice key;
	const struct slice *group; /* of XACKDEL, or NULL */
	enum { KEEP_REFERENCES, DELETE_REFERENCES, IF_ACKNOWLEDGED } mode;
	const struct slice *ids;
	uint32_t count;
	struct buffer groups; /* counted: each group's name, and its last delivered ID */
};

static bool
parse(struct deletion *d, const struct step *step)
{
	const bool acknowledges = resp_word_is(step->argv[0], "xackdel");

	if (step->argc < 5 || (!acknowledges && !resp_word_is(step->argv[0], "xdelex")))
		return false;
	d->key = step->argv[1];
	d->group = acknowledges ? &step->argv[2] : NULL;
	for (uint32_t i = 2u + acknowledges; i < step->argc; i++) {
		if (resp_word_is(step->argv[i], "delref")) {
			d->mode = DELETE_REFERENCES;
		} else if (resp_word_is(step->argv[i], "acked")) {
			d->mode = IF_ACKNOWLEDGED;
		} else if (resp_word_is(step->argv[i], "ids") && i + 1 < step->argc &&
		    number_parse_u32(step->argv[i + 1], &d->count) &&
		    d->count < step->argc - i - 1) {
			d->ids = &step->argv[i + 2];
			i += 1 + d->count;
		} else if (!resp_word_is(step->argv[i], "keepref")) {
			return false;
		}
	}
	return d->ids != NULL;
}

/* Sends a read behind all writes. False unless its reply is an array, whose elements follow. */
static bool
query(struct deletion *d, const struct slice *argv, uint32_t argc, struct session_reply *reply)
{
	struct target *t = &d->r->pipeline.target;

	pipeline_flush(&d->r->pipeline);
	target_prepare(t);
	target_encode_select(&t->session.output, d->db);
	buffer_put_command(&t->session.output, argv, argc);
	if (!target_read(t, reply))
		return false;
	return target_read(t, reply) && reply->type == '*';
}

static bool
read_group(struct deletion *d)
{
	struct target *t = &d->r->pipeline.target;
	struct session_reply map, reply;

	if (!target_read(t, &map))
		return false;
	for (int64_t i = 0; i < map.number / 2; i++) {
		bool is_wanted;

		if (!target_read(t, &reply))
			return false;
		is_wanted =
		    slice_is(reply.text, "name") || slice_is(reply.text, "last-delivered-id");
		if (!target_read(t, &reply))
			return false;
		if (is_wanted)
			buffer_append_counted(&d->groups, reply.text);
	}
	return !d->groups.failed;
}

static bool
read_groups(struct deletion *d)
{
	struct session_reply list;
	bool ok = query(d, (struct slice[]){WORD("XINFO"), WORD("GROUPS"), d->key}, 3, &list);

	for (int64_t i = 0; ok && i < list.number; i++)
		ok = read_group(d);
	return ok;
}

static bool
ask_if_pending(struct deletion *d, struct slice group, struct slice id, bool *is_pending)
{
	struct session_reply list;

	if (!query(
		d, (struct slice[]){WORD("XPENDING"), d->key, group, id, id, WORD("1")}, 6, &list))
		return false;
	*is_pending = list.number > 0;
	return target_skip(&d->r->pipeline.target, &list);
}

static bool
is_after(struct slice id, struct slice other)
{
	uint64_t ms = 0, sequence = 0, other_ms = 0, other_sequence = 0;

	(void)number_parse_u64(slice_take_until(&id, '-'), &ms);
	(void)number_parse_u64(id, &sequence);
	(void)number_parse_u64(slice_take_until(&other, '-'), &other_ms);
	(void)number_parse_u64(other, &other_sequence);
	return ms != other_ms ? ms > other_ms : sequence > other_sequence;
}

static void
queue(struct deletion *d, const struct slice *argv, uint32_t argc)
{
	pipeline_add(&d->r->pipeline, d->db, argv, argc, CHECK_NOTHING);
	pipeline_add_key(&d->r->pipeline, d->db, d->key, USE_READS | USE_WRITES);
}

static bool
delete_entry(struct deletion *d, struct slice id)
{
	struct slice rest = buffer_bytes(&d->groups), group, last;
	bool is_pending = true, is_needed = false;

	if (d->group != NULL && !ask_if_pending(d, *d->group, id, &is_pending))
		return false;
	if (!is_pending)
		return true;
	if (d->group != NULL)
		queue(d, (struct slice[]){WORD("XACK"), d->key, *d->group, id}, 4);
	while (
	    !is_needed && slice_take_counted(&rest, &group) && slice_take_counted(&rest, &last)) {
		if (d->mode == DELETE_REFERENCES)
			queue(d, (struct slice[]){WORD("XACK"), d->key, group, id}, 4);
		else if (is_after(id, last))
			is_needed = true;
		else if (!ask_if_pending(d, group, id, &is_needed))
			return false;
	}
	if (!is_needed)
		queue(d, (struct slice[]){WORD("XDEL"), d->key, id}, 3);
	return true;
}

bool
replay_delete_entries(struct replay *r, unsigned db, const struct step *step)
{
	struct deletion d = {.r = r, .db = db};
	bool ok = parse(&d, step) && (d.mode == KEEP_REFERENCES || read_groups(&d));

	for (uint32_t i = 0; ok && i < d.count; i++)
		ok = delete_entry(&d, d.ids[i]);
	buffer_fini(&d.groups);
	return ok;
}
