/* ringctl/follow/follow.c: the main thread. In each round it asks the source for its offsets, checks
 * the target, waits briefly for the shards, and shows the lag. After a signal it *drains*: the rounds
 * go on until the copy is complete, or cannot become so. While the source answers, only a signal leads
 * to success: ringctl cannot know that the source's writers have stopped for good. */
#include "ringctl/follow/follow.h"

#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <xxhash.h>

#include "ringctl/follow/report.h"
#include "ringctl/follow/start.h"
#include "ringctl/follow/survey.h"
#include "ringctl/progress.h"
#include "ringctl/skips.h"

#define ROUND_MS       100u
#define DRAIN_ROUND_MS 10u
#define CATCH_UP_MS    30u   /* that a round waits for the offsets which it has read */
#define SETTLE_MS      1000u /* without a moving slot, before new snapshots are requested */
#define QUIET_MS       100u  /* without a write, before the writers count as stopped */
#define STRAGGLER_MS   700u  /* after a signal, in which writes may still arrive */
#define SLOW_DRAIN_MS  1000u

struct follower {
	struct crew crew;
	struct survey *survey;
	struct watch *watch;
	struct shard **shards;
	unsigned count;
	uint64_t spool_limit;
	unsigned databases; /* see start_databases */
	sigset_t signals;

	struct lag lag;
	struct reporter reporter;
	uint64_t began_ms;
	uint64_t moved_ms;    /* when the source's slots were last seen to move */
	uint64_t layout;      /* a hash of those slots */
	uint64_t answered_ms; /* when the source and the target last both answered */
	bool is_target_down;
	bool has_warned_of_wait;

	/* For finding other writers in the target. */
	bool guards;
	bool was_resting;     /* no applier was writing when the last check began */
	uint64_t bursts;      /* at that time */
	bool has_handed_over; /* the copy was complete when they began; the target is theirs now */

	uint64_t drain_ms; /* when the drain began; 0: it has not */
	bool has_noted_drain;
};

/* ---------------------------------------------------------------- shards */

static const struct primary *
primary_of(const struct follower *f, const struct shard *s)
{
	for (unsigned i = 0; i < f->survey->count; i++) {
		const struct primary *p = &f->survey->primaries[i];

		if (p->answers && memcmp(&p->slots, &s->slots, sizeof(s->slots)) == 0)
			return p;
	}
	return NULL;
}

/* Needs the crew's lock. A primary also asks for acknowledgements when it shuts down, which only a
 * later survey shows. */
static void
warn_of_wait(struct follower *f, struct shard *s)
{
	if (s->getack_ms == 0 || s->getack_ms >= f->survey->asked_ms)
		return;
	s->getack_ms = 0;
	if (f->crew.acknowledges || f->has_warned_of_wait || s->primary.is_shutting_down)
		return;
	f->has_warned_of_wait = true;
	progress_note(
	    "warning: clients send WAIT to %s. If they wait for all replicas, as Redisson does, "
	    "each WAIT lasts until its timeout. To avoid that, start again with --flush --acknowledge",
	    s->primary.server.name);
}

/* Tells each shard about its primary. Returns how many have one. */
static unsigned
inform_shards(struct follower *f)
{
	unsigned informed = 0;

	crew_lock(&f->crew);
	for (unsigned i = 0; i < f->count; i++) {
		struct shard *s = f->shards[i];
		const struct primary *p = primary_of(f, s);

		if (p == NULL)
			continue;
		if (strcmp(p->state.server.name, s->primary.server.name) != 0)
			progress_note("%s has replaced %s as a primary", p->state.server.name,
			    s->primary.server.name);
		s->primary = p->state;
		warn_of_wait(f, s);
		informed++;
	}
	crew_unlock(&f->crew);
	return informed;
}

/* Replaces the shards whose slots have changed. All of those end before a new one deletes a key. */
static void
replace_shards(struct follower *f)
{
	const struct survey *survey = f->survey;
	const uint64_t share = f->spool_limit / survey->count;
	struct shard **shards = allocated(calloc(survey->count, sizeof(struct shard *)));

	if (f->count > 0)
		progress_note("slots have moved in the source; copying their primaries again");
	for (unsigned i = 0; i < f->count; i++) {
		const struct primary *p = primary_of(f, f->shards[i]);

		if (p != NULL)
			shards[p - survey->primaries] = f->shards[i];
		else
			shard_free(&f->shards[i]);
	}
	(void)json_array_clear(f->crew.doubtful_keys);
	for (unsigned i = 0; i < survey->count; i++)
		if (shards[i] == NULL)
			shards[i] = shard_new(&f->crew, &survey->primaries[i].state,
			    &survey->primaries[i].slots,
			    share > BACKLOG_LIMIT_MIN ? share : BACKLOG_LIMIT_MIN);
	free(f->shards);
	f->shards = shards;
	f->count = survey->count;
	f->crew.has_old_keys = true;
}

static uint64_t
layout_of(const struct survey *s)
{
	uint64_t sum = 0;

	for (unsigned i = 0; i < s->count; i++)
		sum += XXH3_64bits(&s->primaries[i].slots, sizeof(struct slots));
	return sum;
}

/* A migration that is taken back replaces no shard. Its keys return in their old primary's stream. */
static void
note_settled(struct follower *f)
{
	bool is_current = true;

	crew_lock(&f->crew);
	for (unsigned i = 0; i < f->count; i++)
		is_current &= f->shards[i]->current_ms > f->moved_ms;
	if (is_current && !f->crew.is_switched)
		f->crew.settled_ms = f->survey->asked_ms - 1;
	crew_unlock(&f->crew);
}

/* Returns STATE_SYNCED if each shard knows its primary's current offset. */
static enum state
ask_source(struct follower *f)
{
	const enum survey_result result = survey_run(f->survey);
	const unsigned informed = inform_shards(f);
	const uint64_t now = monotonic_ms(), layout = layout_of(f->survey);

	if (result == SURVEY_FAILED)
		return STATE_DISCONNECTED;
	if (result == SURVEY_RESHARDING || (layout != f->layout && f->count > 0))
		f->moved_ms = now;
	f->layout = layout;
	if (result == SURVEY_SETTLED && informed == f->count && informed == f->survey->count) {
		note_settled(f);
		return STATE_SYNCED;
	}
	if (now - f->moved_ms < SETTLE_MS)
		return STATE_RESHARDING;
	replace_shards(f);
	return STATE_SYNCED;
}

/* ---------------------------------------------------------------- the target */

static bool
is_target_shared(struct follower *f)
{
	bool has_keys[KEY_DATABASES];

	if (f->databases == START_ALL_DATABASES)
		return false;
	watch_databases(f->watch, has_keys);
	for (unsigned db = 0; db < KEY_DATABASES; db++)
		if (has_keys[db] && db != f->databases)
			return true;
	return false;
}

/* The statistics of writes cover all databases, so they tell nothing in a shared target. */
static void
notice_writers(struct follower *f)
{
	f->guards = false;
	if (is_target_shared(f)) {
		progress_note("other databases of the target are in use, so ringctl cannot notice "
			      "when clients are repointed; stop ringctl before you repoint them");
		return;
	}
	progress_note("another client writes to the target, so ringctl copies nothing more. Stop "
		      "ringctl if that is the switch; it fails if the source gets another write");
	crew_lock(&f->crew);
	f->crew.is_switched = true;
	crew_unlock(&f->crew);
}

static void
check_target(struct follower *f, bool is_thorough)
{
	struct crew *c = &f->crew;
	const uint64_t began = monotonic_ms(), bursts_before = f->bursts;
	const bool was_resting = f->was_resting;
	struct findings found = {0};
	bool has_rested;

	crew_lock(c);
	f->was_resting = c->writing == 0;
	f->bursts = c->bursts;
	crew_unlock(c);
	if (!f->has_handed_over)
		found = watch_poll(f->watch, is_thorough);
	crew_lock(c);
	has_rested = was_resting && c->bursts == bursts_before;
	crew_unlock(c);
	f->is_target_down = found.is_down;
	if (found.was_flushed || (f->guards && has_rested && found.database_flushes > 0))
		crew_fail(
		    c, STATUS_REFUSED, "another client has flushed or swapped the target's keys");
	else if (f->guards && has_rested && found.writes > 0)
		notice_writers(f);
	if (found.evictions > 0)
		crew_fail(c, STATUS_REFUSED,
		    "the target is full and evicts keys (%" PRIu64
		    " so far); ringctl verify lists the "
		    "missing ones. Give the target more memory, and start again with --flush",
		    found.evictions);
	for (unsigned i = 0; i < f->count && found.has_lost_data; i++)
		shard_start_over(f->shards[i], "the target has restarted or lost keys");
	crew_lock(c);
	c->checked_ms = began;
	(void)pthread_cond_broadcast(&c->changed);
	crew_unlock(c);
}

/* ---------------------------------------------------------------- the lag */

/* Needs the crew's lock. */
static enum state
state_of(const struct shard *s)
{
	const struct applied *a = &s->applied;

	if (s->wants_snapshot || a->generation != s->generation)
		return STATE_LOADING;
	if (!replid_equal(&s->replid, &s->primary.replid) ||
	    (a->offset < s->primary.offset && !s->is_attached))
		return STATE_DISCONNECTED;
	if (a->offset < s->primary.offset)
		return STATE_STREAMING;
	if (a->lacks_functions || (a->doubtful > 0 && a->refused >= a->doubtful))
		return STATE_INCOMPLETE;
	return a->doubtful > 0 ? STATE_REPAIRING : STATE_SYNCED;
}

/* Needs the crew's lock. LEAST is STATE_SYNCED if the offsets of the primaries are current. */
static struct lag
add_up(struct follower *f, enum state least)
{
	const uint64_t now = monotonic_ms();
	struct lag lag = {.state = least, .totals = f->crew.totals};
	uint64_t oldest = f->count > 0 ? now : f->began_ms;

	for (unsigned i = 0; i < f->count; i++) {
		struct shard *s = f->shards[i];
		const enum state state = state_of(s);

		if (state < STATE_STREAMING && least == STATE_SYNCED)
			s->attempts = 0;
		if (state == STATE_SYNCED && least == STATE_SYNCED)
			s->current_ms = f->survey->asked_ms;
		if (state == STATE_STREAMING && s->applied.as_of_ms > s->current_ms)
			s->current_ms = s->applied.as_of_ms;
		if (state == STATE_STREAMING)
			lag.bytes += s->primary.offset - s->applied.offset;
		oldest = s->current_ms < oldest ? s->current_ms : oldest;
		lag.state = state > lag.state ? state : lag.state;
		lag.doubtful += s->applied.doubtful;
	}
	lag.ms = lag.state == STATE_SYNCED ? 0 : now - oldest + 1;
	return lag;
}

/* Returns whether anything was written since the last check of the target began. */
static bool
measure(struct follower *f, enum state source, unsigned wait_ms)
{
	const enum state least = f->is_target_down ? STATE_DISCONNECTED : source;
	const uint64_t due = monotonic_ms() + wait_ms;
	struct crew *c = &f->crew;
	bool has_written;

	crew_lock(c);
	do
		f->lag = add_up(f, least);
	while (f->lag.state == STATE_STREAMING && crew_wait(c, due));
	has_written = !f->was_resting || c->bursts != f->bursts;
	crew_unlock(c);
	return has_written;
}

/* The target is checked after the last write, which may have evicted a key, and thoroughly before the
 * copy counts as complete. */
static void
run_round(struct follower *f)
{
	const enum state source = ask_source(f);
	bool is_switched, may_be_last;

	check_target(f, false);
	is_switched = f->crew.is_switched;
	may_be_last = f->drain_ms != 0 || is_switched;
	if ((measure(f, source, CATCH_UP_MS) || may_be_last) && f->lag.state == STATE_SYNCED) {
		check_target(f, may_be_last);
		(void)measure(f, source, 0);
	}
	f->has_handed_over |= is_switched && f->lag.state == STATE_SYNCED;
	if (is_switched && f->lag.doubtful > 0)
		crew_fail(&f->crew, STATUS_REFUSED, "the target lacks keys of the source");
	if (source != STATE_DISCONNECTED && !f->is_target_down)
		f->answered_ms = monotonic_ms();
}

/* ---------------------------------------------------------------- the end */

/* Returns false if the run is over. After the switch, the user may shut the source down. */
static bool
has_patience(struct follower *f)
{
	struct crew *c = &f->crew;
	const uint64_t limit = (uint64_t)c->o->wait * 1000, now = monotonic_ms();
	const uint64_t silence = now - f->answered_ms;

	if (silence > limit ||
	    (f->drain_ms != 0 && silence > (uint64_t)c->source->timeout &&
		now - f->drain_ms > SLOW_DRAIN_MS)) {
		if (f->has_handed_over)
			progress_note("%s; the copy was complete at the switch", f->survey->error);
		else
			crew_fail(c, STATUS_NO_SERVER, "%s; gave up after %" PRIu64 " s",
			    f->is_target_down ? "the target does not answer" : f->survey->error,
			    silence / 1000);
		return false;
	}
	if (f->drain_ms != 0 && now - f->drain_ms > limit)
		crew_fail(c, STATUS_REFUSED,
		    "the lag has not reached zero in %d s, which --wait sets", c->o->wait);
	return true;
}

/* Returns whether the copy is complete. */
static bool
has_drained(struct follower *f)
{
	struct crew *c = &f->crew;
	uint64_t written_ms;
	bool is_quiet;

	crew_lock(c);
	written_ms = c->written_ms;
	is_quiet = c->writing == 0 && f->survey->asked_ms >= written_ms + QUIET_MS;
	crew_unlock(c);
	if (f->lag.state == STATE_SYNCED && f->survey->asked_ms >= f->drain_ms && is_quiet)
		return true;
	if (f->lag.state == STATE_INCOMPLETE)
		crew_fail(c, STATUS_REFUSED, "the target lacks keys or functions of the source");
	else if (f->lag.state <= STATE_STREAMING && written_ms > f->drain_ms + STRAGGLER_MS)
		crew_fail(c, STATUS_REFUSED,
		    "clients still write to the source, so the copy is already out of date. Start "
		    "again with --flush, and stop the writers before ringctl");
	else if (!f->has_noted_drain && monotonic_ms() - f->drain_ms > SLOW_DRAIN_MS) {
		progress_note("waiting for a lag of zero; interrupt again to stop at once");
		f->has_noted_drain = true;
	}
	return false;
}

/* A shell ignores SIGINT for a background job, which a script must still be able to stop. A blocked
 * signal is delivered to sigtimedwait even then. SIGHUP stays ignored under nohup. */
static void
block_signals(sigset_t *signals)
{
	struct sigaction hang_up;

	(void)sigemptyset(signals);
	(void)sigaddset(signals, SIGINT);
	(void)sigaddset(signals, SIGTERM);
	if (sigaction(SIGHUP, NULL, &hang_up) == 0 && hang_up.sa_handler != SIG_IGN)
		(void)sigaddset(signals, SIGHUP);
	(void)pthread_sigmask(SIG_BLOCK, signals, NULL);
	(void)signal(SIGPIPE, SIG_IGN);
}

/* Some programs send a signal both to their child and to its process group. */
static void
pause_between_rounds(struct follower *f)
{
	const long ms = f->drain_ms != 0 ? DRAIN_ROUND_MS : ROUND_MS;

	if (sigtimedwait(&f->signals, NULL, &(struct timespec){.tv_nsec = ms * 1000000}) < 0)
		return;
	if (f->has_noted_drain)
		crew_fail(&f->crew, STATUS_REFUSED, "interrupted before the lag reached zero");
	if (f->drain_ms == 0)
		f->drain_ms = monotonic_ms();
}

static void
warn_of_partial_copy(void)
{
	(void)fputs("ringctl: the copy is NOT complete; start again with --flush\n", stderr);
}

static void
supervise(struct follower *f)
{
	for (; !crew_has_failed(&f->crew); pause_between_rounds(f)) {
		run_round(f);
		if (!has_patience(f) || crew_has_failed(&f->crew))
			break;
		report_lag(&f->reporter, f->crew.o, &f->lag);
		if (f->drain_ms != 0 && has_drained(f))
			break;
	}
	for (unsigned i = 0; i < f->count; i++)
		shard_stop(f->shards[i]);
	/* An applier may be waiting for the target. From here on, a new signal ends the program. */
	if (crew_has_failed(&f->crew)) {
		while (sigtimedwait(&f->signals, NULL, &(struct timespec){0}) > 0)
			continue;
		(void)pthread_sigmask(SIG_UNBLOCK, &f->signals, NULL);
	}
	for (unsigned i = 0; i < f->count; i++)
		shard_free(&f->shards[i]);
	free(f->shards);
	progress_erase();
	if (option_text(f->crew.o, OPTION_STRICT) != NULL && f->crew.totals.stripped > 0)
		crew_fail(
		    &f->crew, STATUS_REFUSED, "--strict: keys have lost a part of their state");
	if (option_text(f->crew.o, OPTION_STRICT) != NULL && f->crew.totals.shortened > 0)
		crew_fail(&f->crew, STATUS_REFUSED, SHORTENED_STRICT);
}

json_t *
follow_run(const struct options *o, const struct upstream_settings *source, enum status *status)
{
	struct follower f = {.spool_limit = start_spool_limit(o),
	    .databases = start_databases(o, &source->url),
	    .guards = !o->force};
	struct options anywhere = *o;
	struct buffer servers = {0};
	json_t *result;

	crew_init(&f.crew, &anywhere, source);
	f.survey = survey_new(o, source);
	f.crew.is_cluster = f.survey->cluster.count > 0;
	f.crew.has_old_keys = option_text(o, OPTION_FLUSH) != NULL;
	f.watch = watch_new(o);
	start_prepare_target(o, &source->url, f.watch, f.survey->bytes);
	if (is_target_shared(&f))
		notice_writers(&f);
	/* A later snapshot must not depend on the node in --server. */
	watch_list_servers(f.watch, &servers);
	anywhere.server = servers.data;
	block_signals(&f.signals);
	f.began_ms = f.answered_ms = monotonic_ms();
	on_die(warn_of_partial_copy);
	supervise(&f);
	on_die(NULL);
	*status = f.crew.status;
	result = report_summary(&f.crew, &f.lag, monotonic_ms() - f.began_ms);
	watch_free(&f.watch);
	survey_free(&f.survey);
	crew_fini(&f.crew);
	buffer_fini(&servers);
	return result;
}
