/* ringctl/replay/replay.c: see replay.h. This file has the state of the stream. */
#include <stdarg.h>

#include "proto/resp/table.h"
#include "ringctl/import/at_start.h"
#include "ringctl/replay/impl.h"

#define SLOT_BYTES    16u
#define DEADLINE_KEYS (at_start_fit((size_t)8 << 20) / SLOT_BYTES)
#define DUE_MS        60000u   /* allows for the source's clock */
#define PAST_MS       3600000u /* a held deadline that is older than this is as good as any */

struct replay *
replay_new(const struct options *o, const struct replay_settings *settings)
{
	struct replay *r = allocated(calloc(1, sizeof(*r)));

	r->o = o;
	r->settings = *settings;
	r->is_log = settings->hold_ms > 0;
	r->translator = (struct translator){.emit = replay_step,
	    .context = r,
	    .floor_ms = r->is_log ? realtime_ms() - PAST_MS : 0,
	    .hold_ms = settings->hold_ms};
	for (uint16_t db = 0; db < REPLAY_DATABASES; db++)
		r->order[db] = settings->order != NULL ? settings->order[db] : db;
	(void)allocated(expiries_init(&r->expiries, DEADLINE_KEYS) ? r : NULL);
	r->pipeline.evicted = evicted_new();
	r->pipeline.expiries = &r->expiries;
	replay_target_init(&r->pipeline.target, o);
	r->owns_functions = replay_lacks_functions(r);
	return r;
}

void
replay_free(struct replay **r)
{
	pipeline_fini(&(*r)->pipeline);
	translator_fini(&(*r)->translator);
	expiries_fini(&(*r)->expiries);
	buffer_fini(&(*r)->queued);
	buffer_fini(&(*r)->argv);
	free(*r);
	*r = NULL;
}

void
replay_lose(struct replay *r, const char *format, ...)
{
	va_list arguments;

	if (r->lost[0] != '\0')
		return;
	va_start(arguments, format);
	(void)vsnprintf(r->lost, sizeof(r->lost), format, arguments);
	va_end(arguments);
}

static void
check_pipeline(struct replay *r)
{
	const struct pipeline *p = &r->pipeline;

	if (p->target.may_have_lost)
		replay_lose(r, "a target without replicas has restarted or failed over");
	if (p->doubts.has_overflowed)
		replay_lose(r, "too many keys are doubtful");
	if (p->script_error[0] != '\0')
		replay_lose(r,
		    "the source sent a script instead of its effects, and it failed in the target: %s",
		    p->script_error);
}

void
replay_flush(struct replay *r)
{
	pipeline_flush(&r->pipeline);
	check_pipeline(r);
}

struct target *
replay_target(struct replay *r)
{
	replay_flush(r);
	return &r->pipeline.target;
}

static void
end_multi(struct replay *r)
{
	r->in_multi = false;
	buffer_clear(&r->queued);
}

void
replay_restart(struct replay *r, uint64_t offset, uint32_t db)
{
	struct pipeline *p = &r->pipeline;

	end_multi(r);
	pipeline_flush(p);
	doubts_fini(&p->doubts);
	replay_wipe(r, 0, REPLAY_DATABASES);
	expiries_fini(&r->expiries);
	(void)allocated(expiries_init(&r->expiries, DEADLINE_KEYS) ? r : NULL);
	p->target.may_have_lost = false;
	if (r->owns_functions)
		r->refused_functions = 0; /* the snapshot has them all again */
	p->script_error[0] = r->lost[0] = '\0';
	p->offset = p->filling.offset = offset;
	r->db = db;
}

void
replay_select(struct replay *r, uint32_t db)
{
	r->db = db;
}

void
replay_set_time(struct replay *r, uint64_t received_ms)
{
	r->received_ms = received_ms;
}

struct replay_state
replay_state(const struct replay *r)
{
	return (struct replay_state){.offset = r->pipeline.offset,
	    .doubtful = r->pipeline.doubts.count,
	    .refused_functions = r->refused_functions,
	    .in_multi = r->in_multi,
	    .lost = r->lost[0] != '\0' ? r->lost : NULL};
}

/* ---------------------------------------------------------------- commands */

static void
apply(struct replay *r, const struct slice *argv, uint32_t argc)
{
	if (argc == 2 && resp_word_is(argv[0], "select")) {
		if (!number_parse_u32(argv[1], &r->db) || r->db == NO_DATABASE)
			replay_lose(r, "the source has selected an invalid database");
		return;
	}
	r->translator.now_ms = r->received_ms != 0 ? r->received_ms : realtime_ms();
	(void)allocated(translate(&r->translator, argv, argc) ? r : NULL);
}

static void
enqueue(struct replay *r, const struct slice *argv, uint32_t argc)
{
	buffer_append_u64(&r->queued, argc);
	for (uint32_t i = 0; i < argc; i++)
		buffer_append_counted(&r->queued, argv[i]);
	(void)allocated(r->queued.failed ? NULL : r);
}

static void
apply_queued(struct replay *r)
{
	struct slice rest = buffer_bytes(&r->queued);
	uint64_t argc;

	while (slice_take_u64(&rest, &argc)) {
		struct slice *argv = (void *)buffer_reserve(&r->argv, argc * sizeof(*argv));

		for (uint64_t i = 0; i < argc; i++)
			(void)slice_take_counted(&rest, &argv[i]);
		apply(r, argv, (uint32_t)argc);
	}
}

void
replay_command(struct replay *r, const struct slice *argv, uint32_t argc, uint64_t offset)
{
	if (r->lost[0] != '\0')
		return;
	if (argc == 1 && resp_word_is(argv[0], "multi")) {
		r->in_multi = true;
	} else if (argc == 1 && resp_word_is(argv[0], "exec")) {
		apply_queued(r);
		end_multi(r);
	} else if (argc == 1 && resp_word_is(argv[0], "discard")) {
		end_multi(r);
	} else if (argc > 0 && r->in_multi) {
		enqueue(r, argv, argc);
	} else if (argc > 0) {
		apply(r, argv, argc);
	}
	if (!r->in_multi)
		r->pipeline.filling.offset = offset;
	check_pipeline(r);
}

/* ---------------------------------------------------------------- deadlines */

void
replay_show_deadline(const struct replay *r, uint32_t db, struct slice key, uint64_t at)
{
	if (at != DEADLINE_NONE && r->settings.see_deadline != NULL)
		r->settings.see_deadline(r->settings.context, db, key,
		    expiries_get(&r->expiries, key_hash(replay_target_db(r, db), key)).at, at);
}

void
replay_note(struct replay *r, uint32_t db, struct slice key, uint64_t expires_ms, unsigned rdb_type)
{
	const struct deadline deadline = {
	    expires_ms != 0 ? replay_deadline(r, expires_ms) : DEADLINE_NONE,
	    translate_type_has_fields(rdb_type)};

	replay_show_deadline(r, db, key, deadline.at);
	expiries_set(&r->expiries, key_hash(replay_target_db(r, db), key), deadline);
}

uint64_t
replay_deadline(const struct replay *r, uint64_t expires_ms)
{
	return translate_deadline(
	    &r->translator, expires_ms < INT64_MAX ? (int64_t)expires_ms : INT64_MAX);
}

unsigned
replay_may_expire(const struct replay *r, uint32_t db, struct slice key)
{
	const struct deadline deadline =
	    expiries_get(&r->expiries, key_hash(replay_target_db(r, db), key));

	return (deadline.at != DEADLINE_NONE ? REPLAY_KEY_EXPIRES : 0u) |
	    (deadline.has_fields ? REPLAY_FIELDS_EXPIRE : 0u);
}

bool
replay_may_be_due(const struct replay *r, uint32_t db, struct slice key)
{
	const struct deadline deadline =
	    expiries_get(&r->expiries, key_hash(replay_target_db(r, db), key));

	return deadline.has_fields ||
	    (deadline.at != DEADLINE_NONE && deadline.at < realtime_ms() + DUE_MS);
}

void
replay_end_hold(struct replay *r)
{
	r->translator.hold_ms = r->translator.floor_ms = 0;
	for (uint16_t db = 0; db < REPLAY_DATABASES; db++)
		r->order[db] = db;
	r->lost[0] = r->pipeline.script_error[0] = '\0';
	r->pipeline.target.may_have_lost = r->pipeline.doubts.has_overflowed = false;
	end_multi(r);
}

uint64_t
replay_end_evictions(struct replay *r)
{
	struct pipeline *p = &r->pipeline;
	uint64_t dropped;

	if (p->evicted == NULL)
		return 0;
	replay_flush(r);
	dropped = evicted_conclude(p->evicted, &p->doubts);
	evicted_free(&p->evicted);
	return dropped;
}

/* ---------------------------------------------------------------- doubts */

bool
replay_next_doubt(const struct replay *r, size_t *cursor, struct replay_doubt *doubt)
{
	const struct doubts *doubts = &r->pipeline.doubts;

	while (*cursor < doubts->capacity) {
		const struct doubt *d = doubts->slots[(*cursor)++];

		if (d != NULL) {
			*doubt = (struct replay_doubt){
			    r->settings.has_database ? r->settings.database : d->db, d->key, d->why,
			    d->refusals};
			return true;
		}
	}
	return false;
}

void
replay_doubt(struct replay *r, uint32_t db, struct slice key, const char *why)
{
	const uint32_t target_db = replay_enter(r, db);

	if (target_db == NO_DATABASE)
		return;
	pipeline_add_failure(&r->pipeline, why);
	pipeline_add_key(&r->pipeline, target_db, key, USE_READS | USE_WRITES);
	pipeline_pump(&r->pipeline);
}

void
replay_repair(
    struct replay *r, uint32_t db, struct slice key, struct slice payload, uint64_t expires_ms)
{
	const uint32_t selected = r->db;
	char text[NUMBER_U64_MAX_LEN];
	const struct slice argv[] = {
	    payload.len > 0 ? SLICE_LITERAL("RESTORE") : SLICE_LITERAL("DEL"), key,
	    number_slice(text, expires_ms), payload, SLICE_LITERAL("ABSTTL")};

	r->db = db;
	r->is_repairing = true;
	(void)allocated(translate(&r->translator, argv, payload.len > 0 ? 5 : 2) ? r : NULL);
	r->is_repairing = false;
	r->db = selected;
}
