/* ringctl/follow/apply.c: the thread that applies a shard's backlog to the target. */
#include <sys/eventfd.h>

#include "base/number.h"
#include "proto/resp/keys.h"
#include "ringctl/follow/applier.h"
#include "ringctl/progress.h"
#include "ringctl/skips.h"

#define FLUSH_MS    50u /* while the backlog does not run empty */
#define NAMED_MAX   10u /* keys with a shortened TTL */
#define RESTED_MS   100u
#define INPUT_BYTES ((size_t)1 << 20) /* that are kept for the next commands */

enum effect { EFFECT_NONE, EFFECT_EXPIRY, EFFECT_WRITE };

bool
applier_owns(const struct applier *a, struct slice key)
{
	return !a->shard->crew->is_cluster || slots_have(&a->shard->slots, slot_of_key(key));
}

bool
applier_follows(const struct applier *a, uint32_t db)
{
	const struct url *url = &a->shard->crew->source->url;

	return !url->has_database || db == url->database;
}

bool
applier_begin_writing(struct applier *a)
{
	struct crew *c = a->shard->crew;

	if (a->is_writing)
		return true;
	crew_lock(c);
	if (!c->is_switched) {
		a->is_writing = a->is_dirty = true;
		c->writing++;
		c->bursts++;
	}
	crew_unlock(c);
	return a->is_writing;
}

/* Needs the crew's lock. */
static void
end_writing(struct applier *a)
{
	struct crew *c = a->shard->crew;

	if (a->is_writing) {
		c->writing--;
		c->rested_ms = monotonic_ms();
	}
	a->is_writing = false;
}

void
applier_count(struct applier *a)
{
	struct crew *c = a->shard->crew;

	crew_lock(c);
	c->totals.keys += a->news.keys;
	c->totals.stripped += a->news.stripped;
	c->totals.commands += a->news.commands;
	c->totals.repairs += a->news.repairs;
	crew_unlock(c);
	a->news = (struct totals){0};
}

/* After the switch, the source still deletes the keys that expire there, although the application
 * may have refreshed them in the target. So if the source has been without writes, a deletion waits
 * until the target has been checked for other writers. Returns false if it has any. */
static bool
may_delete(struct applier *a)
{
	struct crew *c = a->shard->crew;
	bool may;

	if (a->is_writing)
		return true;
	crew_lock(c);
	while (c->checked_ms <= a->chunk.received_ms && c->writing == 0 &&
	    monotonic_ms() - c->rested_ms > RESTED_MS && !a->shard->is_stopping)
		(void)crew_wait(c, monotonic_ms() + RESTED_MS);
	may = !c->is_switched && !a->shard->is_stopping;
	crew_unlock(c);
	return may;
}

static void
start_over(struct applier *a, const char *why)
{
	a->generation = 0;
	shard_start_over(a->shard, why);
}

static void
confirm(struct applier *a)
{
	struct crew *c = a->shard->crew;
	struct replay_state state;

	replay_flush(a->replay);
	state = replay_state(a->replay);
	if (state.lost != NULL && a->generation != 0)
		start_over(a, state.lost);
	applier_count(a);
	crew_lock(c);
	a->shard->applied = (struct applied){.generation = a->generation,
	    .offset = state.offset,
	    .as_of_ms = a->chunk.received_ms,
	    .doubtful = state.doubtful,
	    .refused = repairs_refused(a->repairs),
	    .lacks_functions = state.refused_functions > 0,
	    .is_whole = state.doubtful == 0 && state.refused_functions == 0,
	    .left_out_ms = a->left_out_ms};
	c->written_ms = a->written_ms > c->written_ms ? a->written_ms : c->written_ms;
	if (!state.in_multi)
		end_writing(a);
	(void)pthread_cond_broadcast(&c->changed);
	crew_unlock(c);
	if (c->acknowledges)
		(void)eventfd_write(a->shard->confirmed_fd, 1);
	a->is_dirty = false;
	a->flushed_ms = monotonic_ms();
}

/* ---------------------------------------------------------------- commands */

static bool
is_one_of(struct slice word, const char *const *names)
{
	while (*names != NULL && !resp_word_is(word, *names))
		names++;
	return *names != NULL;
}

#define IS_ONE_OF(word, ...) is_one_of((word), (const char *const[]){__VA_ARGS__, NULL})

static enum effect
effect_of(const struct applier *a, const struct slice *argv, uint32_t argc)
{
	const struct slice name = argv[0];

	if (IS_ONE_OF(name, "select", "multi", "exec", "ping", "replconf", "publish", "spublish"))
		return EFFECT_NONE;
	if (!applier_follows(a, a->database) &&
	    !IS_ONE_OF(name, "flushall", "swapdb", "move", "copy", "function"))
		return EFFECT_NONE;
	if (argc > 1 && IS_ONE_OF(name, "del", "unlink", "hdel") &&
	    replay_may_be_due(a->replay, a->database, argv[1]))
		return EFFECT_EXPIRY;
	return EFFECT_WRITE;
}

/* Whether the command is for a slot that the primary is importing. Its keys share one slot. */
static bool
is_foreign(const struct applier *a, unsigned op, const struct slice *argv, uint32_t argc)
{
	struct resp_keys keys = {.first = 1, .count = argc > 1};

	if (!a->shard->crew->is_cluster)
		return false;
	if (op >= RESP_OP_FIRST && resp_row_accepts(resp_row(op), argc))
		keys = resp_row_keys(resp_row(op), argv, argc);
	else if (!resp_word_is(argv[0], "restore-asking"))
		return false;
	return keys.count > 0 && !applier_owns(a, argv[keys.first]);
}

static bool
may_apply(struct applier *a, unsigned op, const struct slice *argv, uint32_t argc)
{
	const enum effect effect = effect_of(a, argv, argc);

	if (effect == EFFECT_NONE)
		return true;
	if (is_foreign(a, op, argv, argc) || (effect == EFFECT_EXPIRY && !may_delete(a)))
		return false;
	if (effect == EFFECT_WRITE) {
		if (!applier_begin_writing(a)) {
			crew_fail(a->shard->crew, STATUS_REFUSED,
			    "clients write to both the source and the target; the source's latest "
			    "writes were not copied");
			return false;
		}
		a->written_ms = a->chunk.received_ms;
	}
	a->news.commands++;
	return true;
}

/* Tells the replayer the offset, in place of a command. */
static void
advance(struct applier *a)
{
	replay_command(a->replay, &SLICE_LITERAL("PING"), 1, a->offset);
}

static void
see_getack(struct applier *a)
{
	crew_lock(a->shard->crew);
	if (a->shard->getack_ms == 0)
		a->shard->getack_ms = a->chunk.received_ms;
	crew_unlock(a->shard->crew);
}

static void
see_deadline(void *applier, uint32_t db, struct slice key, uint64_t before, uint64_t at)
{
	const struct applier *a = applier;
	struct crew *c = a->shard->crew;

	if (at <= a->distant_ms || before > a->distant_ms)
		return;
	crew_lock(c);
	if (++c->totals.shortened <= NAMED_MAX) {
		json_t *name = skips_key_text(db, key);

		progress_note("shortened %s: " SHORTENED_TEXT, json_string_value(name));
		json_decref(name);
	}
	crew_unlock(c);
}

static void
apply_command(struct applier *a, struct slice bytes, const struct command *command)
{
	const uint32_t argc = command->resp.argc;
	struct resp_reader reader = resp_reader_of(bytes, NULL);
	struct slice *argv;

	a->words.len = 0;
	argv = (void *)buffer_reserve(&a->words, (argc + 1) * sizeof(*argv));
	for (uint32_t i = 0; i < argc; i++)
		argv[i] = resp_read(&reader);
	if (argc == 2 && resp_word_is(argv[0], "select"))
		(void)number_parse_u32(argv[1], &a->database);
	a->offset += bytes.len;
	if (argc > 1 && resp_word_is(argv[0], "replconf") && resp_word_is(argv[1], "getack"))
		see_getack(a);
	if (argc > 0 && may_apply(a, command->op, argv, argc)) {
		replay_command(a->replay, argv, argc, a->offset);
	} else {
		if (argc > 0)
			a->left_out_ms = monotonic_ms();
		advance(a);
	}
	a->is_dirty = true;
	repairs_apply(a);
}

static void
apply_input(struct applier *a)
{
	static const struct resp_limits limits = {.command_max = INT32_MAX};
	struct slice rest = buffer_bytes(&a->input);

	replay_set_time(a->replay, realtime_ms() - (monotonic_ms() - a->chunk.received_ms));
	while (rest.len > 0 && a->generation != 0) {
		enum parse_result result = PARSE_ERROR;
		struct parse_error error;
		struct command command;

		if (!resp_is_inline(rest))
			result = resp_parse(rest, &limits, &a->progress, &command, &error);
		if (result == PARSE_MORE)
			break;
		if (result != PARSE_COMMAND) {
			start_over(a, "a command in the stream is malformed or too large");
			break;
		}
		a->progress = (struct resp_progress){0};
		apply_command(a, slice_of(rest.ptr, command.used), &command);
		slice_advance(&rest, command.used);
	}
	if (rest.len == 0 || a->generation == 0) {
		buffer_reset(&a->input, INPUT_BYTES);
	} else if (rest.len < a->input.len) {
		memmove(a->input.data, rest.ptr, rest.len);
		a->input.len = rest.len;
	}
}

/* ---------------------------------------------------------------- the thread */

static void
restart(struct applier *a)
{
	const struct chunk start = a->chunk;

	a->must_restart = false;
	a->left_out_ms = 0;
	a->generation = 0;
	a->offset = start.offset;
	a->database = a->shard->crew->source->url.database;
	a->progress = (struct resp_progress){0};
	a->input.len = 0;
	repairs_reset(a->repairs);
	if (!may_delete(a) || !applier_begin_writing(a)) {
		if (!shard_is_stopping(a->shard))
			crew_fail(a->shard->crew, STATUS_REFUSED,
			    "the source's snapshot would replace the writes of the target's clients, "
			    "so it was not loaded");
		return;
	}
	if (a->shard->has_keys)
		replay_restart(a->replay, a->offset, a->database);
	a->shard->has_keys = true;
	replay_select(a->replay, a->database);
	advance(a);
	if (snapshot_load(a))
		a->generation = start.generation;
	a->input.len = 0;
	confirm(a);
}

static void
step(struct applier *a)
{
	struct backlog *backlog = a->shard->backlog;
	const bool is_repairing = a->generation != 0 && repairs_read(a);

	repairs_apply(a);
	if (backlog_take(
		backlog, is_repairing || a->is_dirty ? 0 : APPLIER_POLL_MS, &a->chunk, &a->input)) {
		a->must_restart = a->chunk.kind == CHUNK_RESTART;
		if (a->chunk.kind == CHUNK_STREAM)
			apply_input(a);
		else
			a->input.len = 0;
	}
	if (a->is_dirty && !a->must_restart &&
	    (backlog_is_empty(backlog) || monotonic_ms() - a->flushed_ms >= FLUSH_MS))
		confirm(a);
}

/* Hands the names of the keys that remain doubtful to the summary. */
static void
leave(struct applier *a)
{
	struct crew *c = a->shard->crew;
	struct replay_doubt doubt;

	crew_lock(c);
	for (size_t cursor = 0; json_array_size(c->doubtful_keys) < NAMED_KEYS_MAX &&
	     replay_next_doubt(a->replay, &cursor, &doubt);) {
		json_t *key = allocated(json_object());

		skips_describe_key(key, doubt.db, doubt.key);
		(void)json_object_set_new(key, "text", skips_key_text(doubt.db, doubt.key));
		(void)json_object_set_new(key, "reason", json_of(slice_of_string(doubt.why)));
		(void)json_array_append_new(c->doubtful_keys, key);
	}
	end_writing(a);
	crew_unlock(c);
}

void *
applier_run(void *shard)
{
	struct applier a = {.shard = shard, .repairs = repairs_new()};
	const struct crew *c = a.shard->crew;
	const struct replay_settings settings = {.has_database = c->source->url.has_database,
	    .database = c->source->url.database,
	    .see_deadline = see_deadline,
	    .context = &a};

	a.replay = replay_new(c->o, &settings);
	replay_set_slots(a.replay, c->is_cluster ? a.shard->slots.bits : NULL);
	while (!shard_is_stopping(a.shard)) {
		if (a.must_restart)
			restart(&a);
		else
			step(&a);
	}
	/* A batch in flight could overtake the snapshot of the shard that takes over the slots. */
	if (!crew_has_failed(a.shard->crew))
		replay_flush(a.replay);
	leave(&a);
	replay_free(&a.replay);
	repairs_free(&a.repairs);
	buffer_fini(&a.words);
	buffer_fini(&a.input);
	return NULL;
}
