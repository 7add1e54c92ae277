/* server/resp/admin/save.c: SAVE: a snapshot on every node that has keys, or on the cluster port
 * only on that node. As Redis, see dump/commands.h instead.
 *
 *	question   the tickets of the last round
 *	answer     [enum progress 8][ticket]; no ticket with NO_JOURNAL
 *	ticket     [the process' run id 40][snapshots 8][errors 8], as the journal counted at the start
 *
 * A node that does not find its ticket begins a snapshot, so the nodes keep no state.
 */
#include "server/core/stale_rdb.h"
#include "server/core/worker.h"
#include "server/journal/journal.h"
#include "server/resp/admin/admin.h"
#include "server/resp/dump/commands.h"
#include "server/resp/slots/local.h"

#define POLL_MS 10u

#define RUN_ID_LEN  40u
#define TICKET_SIZE (RUN_ID_LEN + 2 * sizeof(uint64_t))

/* The highest of all nodes decides. */
enum progress { SAVED, SAVING, FAILED, NO_JOURNAL };

struct save_survey {
	struct survey survey; /* the first member */
	struct buffer tickets;
	enum progress progress;
	bool has_asked;
};

/* ---------------------------------------------------------------- at each node */

static bool
find_ticket(struct slice tickets, struct slice run_id, uint64_t *snapshots, uint64_t *errors)
{
	for (; tickets.len >= TICKET_SIZE; slice_advance(&tickets, TICKET_SIZE)) {
		if (!slice_equal(slice_of(tickets.ptr, RUN_ID_LEN), run_id))
			continue;
		slice_advance(&tickets, RUN_ID_LEN);
		return slice_take_u64(&tickets, snapshots) && slice_take_u64(&tickets, errors);
	}
	return false;
}

/* The first snapshot that ends may have begun before the command. The second cannot have. */
static enum progress
progress_since(const struct journal_stats *now, uint64_t snapshots, uint64_t errors)
{
	if (now->errors != errors || now->state == JOURNAL_FULL)
		return FAILED;
	if (now->snapshots >= snapshots + 2 || (!now->snapshot_wanted && !now->snapshot_running))
		return now->snapshots > snapshots ? SAVED : FAILED;
	return SAVING;
}

static bool
answer_question(struct worker *w, struct slice tickets, struct buffer *answer)
{
	struct journal *journal = w->server->journal;
	struct journal_stats stats;
	uint64_t snapshots, errors;
	struct slice run_id;

	if (w->server->resp == NULL)
		return false;
	if (tickets.len == 0)
		stale_rdb_warn(w->server->stale_rdb, "SAVE");
	if (journal == NULL) {
		buffer_append_u64(answer, NO_JOURNAL);
		return true;
	}
	run_id = slice_of(w->server->resp->run_id, RUN_ID_LEN);
	if (!find_ticket(tickets, run_id, &snapshots, &errors)) {
		journal_stats(journal, &stats);
		snapshots = stats.snapshots;
		errors = stats.errors;
		journal_snapshot(journal);
	}
	journal_stats(journal, &stats);
	buffer_append_u64(answer, progress_since(&stats, snapshots, errors));
	buffer_append(answer, run_id);
	buffer_append_u64(answer, snapshots);
	buffer_append_u64(answer, errors);
	return true;
}

const struct survey_topic save_topic = {SURVEY_SAVE, answer_question};

/* ---------------------------------------------------------------- at the client's node */

static bool
merge(struct survey *survey, struct slice answer)
{
	struct save_survey *s = (struct save_survey *)survey;
	uint64_t progress;

	if (!slice_take_u64(&answer, &progress) || progress > NO_JOURNAL ||
	    answer.len != (progress == NO_JOURNAL ? 0 : TICKET_SIZE))
		return false;
	if (progress > s->progress)
		s->progress = (enum progress)progress;
	buffer_append(&s->tickets, answer);
	return true;
}

static void
ask(struct save_survey *s)
{
	struct buffer question = s->tickets;

	s->tickets = (struct buffer){0};
	s->progress = SAVED;
	s->has_asked = true;
	s->survey.reporter = local_reporter(s->survey.conn);
	survey_ask(
	    &s->survey, &save_topic, buffer_bytes(&question), SURVEY_EVERY_NODE, SURVEY_PRIMARIES);
	buffer_fini(&question);
}

static bool
step(struct survey *survey)
{
	struct save_survey *s = (struct save_survey *)survey;
	struct conn *c = survey->conn;

	if (s->tickets.failed) {
		resp_memory_error(c);
	} else if (!s->has_asked) {
		ask(s);
		return true;
	} else if (s->progress == SAVING) {
		s->has_asked = false;
		survey_rest(survey, POLL_MS);
		return true;
	} else if (s->progress == NO_JOURNAL) {
		resp_error(c, "ERR a node saves no snapshots: start every node with --data-dir");
	} else if (s->progress == FAILED) {
		resp_error(
		    c, "ERR a node could not save its snapshot: see \"stats journal\" and the log");
	} else {
		resp_ok(c);
	}
	return false;
}

static void
fini(struct survey *survey)
{
	buffer_fini(&((struct save_survey *)survey)->tickets);
}

void
resp_exec_save(const struct resp_call *call)
{
	static const struct survey_ops ops = {step, merge, fini};

	if (dumps_saving(call->conn->worker->server) != NULL)
		dump_exec_save(call->conn);
	else if (admin_suits_members(call))
		(void)survey_begin(
		    call->conn, command_reply_to(call->cmd), &ops, sizeof(struct save_survey));
}
