/* ringctl/restore/erase.c: see erase.h. */
#include "ringctl/restore/erase.h"

#include <signal.h>
#include <unistd.h>

#include "ringctl/progress.h"
#include "ringctl/session.h"
#include "ringctl/writer.h"

/* ---------------------------------------------------------------- an early end */

static void
warn_of_incomplete_target(void)
{
	static const char text[] = "ringctl: the restore is incomplete, and keys may have been "
				   "deleted already. To finish it, repeat the same command\n";

	(void)!write(STDERR_FILENO, text, sizeof(text) - 1);
}

static void
on_signal(int number)
{
	warn_of_incomplete_target();
	(void)raise(number);
}

/* A lost terminal or a closed pipe must not leave the target empty. */
static void
guard_against_early_end(void)
{
	static const int signals[] = {SIGINT, SIGTERM};
	const struct sigaction action = {.sa_handler = on_signal, .sa_flags = (int)SA_RESETHAND};
	struct sigaction old;

	for (size_t i = 0; i < sizeof(signals) / sizeof(signals[0]); i++)
		if (sigaction(signals[i], NULL, &old) == 0 && old.sa_handler != SIG_IGN)
			(void)sigaction(signals[i], &action, NULL);
	(void)signal(SIGHUP, SIG_IGN);
	(void)signal(SIGPIPE, SIG_IGN);
	on_die(warn_of_incomplete_target);
}

/* ---------------------------------------------------------------- with a flush */

/* Returns false if the server forbids it. After any other error, some nodes may have flushed, so it
 * repeats the flush at one node after another. A hung node could flush the restored keys later. */
static bool
flush(struct fleet *fleet)
{
	const uint64_t deadline = monotonic_ms() + 1000 * (uint64_t)fleet->o->wait;
	struct address address = fleet->server;

	for (unsigned attempt = 0;; attempt++) {
		char text[SESSION_QUOTE_MAX];
		struct session s = {0};
		struct slice line;
		const bool has_reply =
		    session_open(&s, fleet->o, &address, SLICE_LITERAL("flush_all\r\n"), &line);
		const bool is_done = has_reply && slice_is(line, "OK");
		const bool is_forbidden = has_reply && slice_has_prefix(line, "CLIENT_ERROR");
		const char *why = has_reply ? session_quote(text, line) : s.why;

		session_close(&s);
		if (is_done || is_forbidden)
			return is_done;
		if (session_has_timed_out(&s))
			die(STATUS_NO_SERVER,
			    "a node has not answered the flush, and may still execute it. Before you "
			    "restore, check that ringctl status shows every node up, or stop the hung node");
		if (monotonic_ms() > deadline)
			die(STATUS_NO_SERVER,
			    "cannot flush the target: %s; gave up after %d s (--wait)", why,
			    fleet->o->wait);
		if (attempt == 0)
			progress_note("cannot flush the target: %s; retrying", why);
		(void)fleet_refresh(fleet);
		address = fleet_address(fleet, attempt % fleet_count(fleet));
	}
}

/* ---------------------------------------------------------------- key by key */

struct eraser {
	struct writer *writer;
	struct writer_lane *lanes[WALK_LANES];
};

static void
delete_key(void *eraser, unsigned lane, const struct walk_item *item)
{
	struct eraser *e = eraser;

	if (item->kind == WALK_FUNCTIONS)
		return;
	if (e->lanes[lane] == NULL)
		e->lanes[lane] = writer_lane_new(e->writer);
	writer_delete(e->lanes[lane], item->record->key);
}

/* The keys are listed anew, because the user may have taken long to answer. */
static uint64_t
delete_keys(const struct fleet *fleet, struct writer *writer)
{
	struct eraser e = {.writer = writer};
	const uint64_t count = census_walk(fleet, "delete",
	    &(struct walk){.visit = delete_key, .context = &e, .outcome = "nothing was restored"});

	for (unsigned i = 0; i < WALK_LANES; i++)
		if (e.lanes[i] != NULL)
			writer_lane_free(&e.lanes[i]);
	return count;
}

uint64_t
erase_target(const struct plan *plan, struct census *census, struct writer *writer)
{
	uint64_t deleted = plan->keys;

	ASSERT(plan->refusal == NULL);
	guard_against_early_end();
	if (plan->flushes && flush(&census->fleet)) {
		(void)census_take_settled(census);
	} else {
		(void)json_object_set_new(plan->report, "method", json_string("keys"));
		deleted = delete_keys(&census->fleet, writer);
		(void)census_take(census);
	}
	return deleted;
}
