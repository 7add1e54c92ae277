/* server/resp/function/peers.c: brings the latest libset to all nodes.
 *
 *	question                                    answer
 *	[ASK][version]                              [serves][file state][version], and the rest of its
 *	                                            record if that is later
 *	[PART][version][size 8][offset 8][bytes]    nothing
 *	[WANT][version][node id 8]                  nothing; PARTs follow if the node has a later one
 *
 * Records of one version have the same bytes, so the parts of several senders fit together.
 */
#include <stddef.h>

#include "auth/users.h"
#include "base/monotonic.h"
#include "server/core/alarm.h"
#include "server/core/durable.h"
#include "server/link/cluster.h"
#include "server/link/link.h"
#include "server/resp/function/impl.h"
#include "server/settings/settings.h"

#define PART_BYTES  ((size_t)96 << 10)
#define POLL_MS     2u
#define PATIENCE_MS 10000u

/* FETCH_FUNCTIONS and SHARE_FUNCTIONS. */
struct exchange {
	struct survey survey; /* the first member */
	enum report_result (*more)(struct conn *c, struct conn_report *report); /* the survey's */
	struct alarm alarm;
	bool is_resting;
	uint64_t deadline; /* as monotonic_ms */

	struct libset *libset; /* what it has last asked with; NULL: it has not asked */
	enum survey_mode mode; /* of that round */
	uint64_t epoch;        /* before that round */
	size_t sent;           /* bytes of the record since then */

	/* What the answers have shown. */
	bool one_serves, one_is_behind;
	enum function_file_state worst_file;
};

/* ---------------------------------------------------------------- sending a record */

static void
begin_question(struct buffer *question, char kind, const struct libset *r)
{
	buffer_append(question, slice_of(&kind, 1));
	libset_append_version(question, r->version);
}

/* Writes the part at *OFFSET, and advances that. */
static void
write_part(struct buffer *question, const struct libset *r, size_t *offset)
{
	const size_t left = libset_record_size(r) - *offset,
		     n = left < PART_BYTES ? left : PART_BYTES;

	begin_question(question, FUNCTIONS_PART, r);
	buffer_append_u64(question, libset_record_size(r));
	buffer_append_u64(question, *offset);
	libset_append_record(question, r, *offset, n);
	*offset += n;
}

static bool
tell(struct link *l, const struct buffer *question)
{
	return l != NULL && link_version(l) >= FRAME_VERSION_0_4 && !question->failed &&
	    survey_tell(l, &function_topic, buffer_bytes(question));
}

static void
send_record(struct link *l, const struct libset *r)
{
	struct buffer question = {0};

	for (size_t offset = 0; offset < libset_record_size(r); question.len = 0) {
		write_part(&question, r, &offset);
		if (!tell(l, &question))
			break;
	}
	buffer_fini(&question);
}

void
functions_link_up(struct link *l)
{
	const struct worker *w = link_worker(l);
	struct libset *r;

	if (w->id != 0 || !link_outgoing(l) || w->server->resp == NULL)
		return;
	r = functions_libset(functions_of(w));
	if (r->version.number != 0)
		send_record(l, r);
	libset_release(&r);
}

/* A node that was silent during a change, and kept its links, must have that change before the other
 * nodes can leave. Each new epoch could make it a primary. */
void
functions_tick(struct worker *w)
{
	struct buffer question = {0};
	struct libset *r;

	if (w->id != 0 || w->server->resp == NULL || w->server->settings->sidecar ||
	    functions_of(w)->wanted_epoch == cluster_epoch_of(w) ||
	    !load_relaxed(&w->server->settings->scripts))
		return;
	functions_of(w)->wanted_epoch = cluster_epoch_of(w);
	r = functions_libset(functions_of(w));
	begin_question(&question, FUNCTIONS_WANT, r);
	buffer_append_u64(&question, w->cluster->cluster->node_id);
	for (unsigned i = 0; i < topology_count(w->cluster->topology); i++)
		(void)tell(link_to(w, i), &question);
	buffer_fini(&question);
	libset_release(&r);
}

/* ---------------------------------------------------------------- at each node */

static bool
take_record(const struct worker *w, struct slice record)
{
	struct libset *base = functions_libset(functions_of(w));
	struct libset *r = libset_of_record(base, record);

	libset_release(&base);
	if (r == NULL)
		return false;
	functions_install(w, r);
	libset_release(&r);
	return true;
}

/* A later libset would be SAVING, so the state is read after the libset. */
static void
answer_ask(const struct worker *w, struct libset_version theirs, struct buffer *answer)
{
	struct functions *f = functions_of(w);
	struct libset *r = functions_libset(f);
	char head[2] = {(char)functions_node_serves(w)};

	lock_take(&f->lock);
	head[1] = (char)f->file_state;
	lock_release(&f->lock);
	buffer_append(answer, slice_of(head, sizeof(head)));
	libset_append_version(answer, r->version);
	if (libset_compare(r->version, theirs) > 0)
		buffer_append(answer, r->libraries);
	libset_release(&r);
}

/* Whether the bytes of VERSION from OFFSET on continue f->arriving. */
static bool
is_awaited(struct functions *f, struct libset_version version, uint64_t offset) REQUIRES(f->lock)
{
	if (libset_compare(version, f->libset->version) <= 0)
		return false;
	if (offset == 0 && libset_compare(version, f->arriving_version) != 0) {
		buffer_fini(&f->arriving);
		f->arriving_version = version;
	}
	return libset_compare(version, f->arriving_version) == 0 && offset == f->arriving.len;
}

static bool
take_part(const struct worker *w, struct libset_version version, struct slice bytes)
{
	struct functions *f = functions_of(w);
	struct buffer whole = {0};
	uint64_t size, offset;
	bool good;

	if (!slice_take_u64(&bytes, &size) || !slice_take_u64(&bytes, &offset) ||
	    size > LIBSET_BYTES_MAX || offset > size || bytes.len > size - offset)
		return false;
	lock_take(&f->lock);
	if (is_awaited(f, version, offset)) {
		buffer_append(&f->arriving, bytes);
		if (f->arriving.len == size || f->arriving.failed) {
			whole = f->arriving;
			f->arriving = (struct buffer){0};
		}
	}
	lock_release(&f->lock);
	good = !whole.failed && (whole.len == 0 || take_record(w, buffer_bytes(&whole)));
	buffer_fini(&whole);
	return good;
}

static bool
answer_want(struct worker *w, struct libset_version theirs, struct slice rest)
{
	struct libset *r;
	unsigned node;
	uint64_t id;

	if (w->cluster == NULL || !slice_take_u64(&rest, &id))
		return false;
	r = functions_libset(functions_of(w));
	if (r->version.number != 0 && libset_compare(r->version, theirs) > 0 &&
	    topology_find_id(w->cluster->topology, id, &node))
		send_record(link_to(w, node), r);
	libset_release(&r);
	return true;
}

static bool
answer_question(struct worker *w, struct slice question, struct buffer *answer)
{
	struct libset_version version;
	char kind;

	if (question.len == 0 || w->server->resp == NULL)
		return false;
	kind = question.ptr[0];
	slice_advance(&question, 1);
	if (kind == FUNCTIONS_STATS)
		functions_answer_stats(functions_of(w), answer);
	else if (kind == FUNCTIONS_KILL)
		functions_answer_kill(functions_of(w), question.len > 0, answer);
	else if (!libset_take_version(&question, &version))
		return false;
	else if (kind == FUNCTIONS_ASK)
		answer_ask(w, version, answer);
	else if (kind == FUNCTIONS_PART)
		return take_part(w, version, question);
	else
		return kind == FUNCTIONS_WANT && answer_want(w, version, question);
	return true;
}

const struct survey_topic function_topic = {SURVEY_FUNCTIONS, answer_question};

unsigned
function_question_needs(struct slice question)
{
	if (question.len > 0 && question.ptr[0] == FUNCTIONS_STATS)
		return USER_SCRIPT;
	return question.len > 0 && question.ptr[0] == FUNCTIONS_KILL ? USER_ADMINISTER : 0;
}

/* ---------------------------------------------------------------- at the node that asks */

static bool
begin_round(struct exchange *x, struct buffer *question, enum survey_mode mode)
{
	if (question->failed)
		survey_fail(&x->survey, OUTCOME_NO_MEMORY);
	else
		survey_ask(
		    &x->survey, &function_topic, buffer_bytes(question), SURVEY_EVERY_NODE, mode);
	buffer_fini(question);
	return true;
}

static bool
ask(struct exchange *x, enum survey_mode mode)
{
	const struct worker *w = x->survey.conn->worker;
	struct buffer question = {0};

	libset_release(&x->libset);
	x->libset = functions_libset(functions_of(w));
	x->mode = mode;
	x->epoch = cluster_epoch_of(w);
	x->sent = 0;
	x->one_serves = x->one_is_behind = false;
	x->worst_file = FUNCTIONS_SAVED;
	begin_question(&question, FUNCTIONS_ASK, x->libset);
	return begin_round(x, &question, mode);
}

static bool
merge(struct survey *survey, struct slice answer)
{
	struct exchange *x = (struct exchange *)survey;
	const struct worker *w = survey->conn->worker;
	struct libset_version theirs;
	struct slice rest;

	if (x->sent > 0)
		return true;
	if (answer.len < 2 || (uint8_t)answer.ptr[1] > FUNCTIONS_UNSAVED)
		return false;
	x->one_serves |= answer.ptr[0] != 0;
	if ((uint8_t)answer.ptr[1] > x->worst_file)
		x->worst_file = (enum function_file_state)answer.ptr[1];
	slice_advance(&answer, 2);
	rest = answer;
	if (!libset_take_version(&rest, &theirs))
		return false;
	x->one_is_behind |= libset_compare(theirs, x->libset->version) < 0;
	return libset_compare(theirs, functions_version(functions_of(w))) <= 0 ||
	    take_record(w, answer);
}

/* Release: it pairs with the load in functions_are_current. */
static bool
finish(struct exchange *x)
{
	const struct worker *w = x->survey.conn->worker;

	if (x->mode == SURVEY_PRIMARIES)
		__atomic_store_n(&functions_of(w)->current_epoch, x->epoch + 1, __ATOMIC_RELEASE);
	resp_ok(x->survey.conn);
	return false;
}

/* Any primary has all confirmed changes, so one that is down does not hold up a call. */
static bool
fetch_step(struct survey *survey)
{
	struct exchange *x = (struct exchange *)survey;

	if (x->libset == NULL)
		return ask(x, SURVEY_RESPONSIVE);
	if (x->mode == SURVEY_PRIMARIES ||
	    (x->one_serves &&
		(survey->missing > 0 || !functions_node_serves(survey->conn->worker))))
		return finish(x);
	return ask(x, SURVEY_PRIMARIES);
}

static bool
rest(struct exchange *x)
{
	struct worker *w = x->survey.conn->worker;

	libset_release(&x->libset);
	x->is_resting = true;
	alarm_set(w, &x->alarm, worker_clock_ms(w) + POLL_MS);
	return true;
}

/* Nodes without keys get the record too, but are not waited for. */
static bool
share_step(struct survey *survey)
{
	struct exchange *x = (struct exchange *)survey;
	const struct worker *w = survey->conn->worker;
	const struct settings *s = w->server->settings;
	struct buffer question = {0};

	if (x->libset == NULL)
		return ask(x, SURVEY_PRIMARIES);
	if (monotonic_ms() > x->deadline) {
		resp_error(survey->conn,
		    "ERR not all nodes have stored the libraries in time; repeat the command");
		return false;
	}
	if (x->sent == libset_record_size(x->libset) ||
	    libset_compare(x->libset->version, functions_version(functions_of(w))) != 0)
		return ask(x, SURVEY_PRIMARIES);
	if (x->one_is_behind) {
		write_part(&question, x->libset, &x->sent);
		return begin_round(x, &question, SURVEY_RESPONSIVE);
	}
	if (x->worst_file == FUNCTIONS_SAVING)
		return rest(x);
	if (x->worst_file == FUNCTIONS_SAVED ||
	    !(DURABLE_OPTION(SAVED_FUNCTIONS, s) || s->sync == JOURNAL_SYNC_ALWAYS))
		return finish(x);
	resp_error(
	    survey->conn, "MISCONF a node cannot save the libraries to its disk; see its log");
	return false;
}

static void
on_alarm(struct alarm *alarm)
{
	struct exchange *x = (void *)((char *)alarm - offsetof(struct exchange, alarm));

	x->is_resting = false;
	conn_wake(x->survey.conn);
}

static enum report_result
more_unless_resting(struct conn *c, struct conn_report *report)
{
	const struct exchange *x = (struct exchange *)report;

	return x->is_resting ? REPORT_PAUSE : x->more(c, report);
}

static void
fini(struct survey *survey)
{
	struct exchange *x = (struct exchange *)survey;

	alarm_cancel(survey->conn->worker, &x->alarm);
	libset_release(&x->libset);
}

static void
begin(const struct resp_call *call, const struct survey_ops *ops)
{
	struct exchange *x = survey_begin(call->conn, command_reply_to(call->cmd), ops, sizeof(*x));

	if (x == NULL)
		return;
	x->more = x->survey.report.more;
	x->survey.report.more = more_unless_resting;
	x->alarm.ring = on_alarm;
	x->deadline = monotonic_ms() + PATIENCE_MS;
}

void
resp_exec_fetch_functions(const struct resp_call *call)
{
	static const struct survey_ops ops = {fetch_step, merge, fini};

	begin(call, &ops);
}

/* Whether there is no other node to send the libset to, and no write of the file to wait for. */
static bool
is_settled(const struct worker *w)
{
	struct functions *f = functions_of(w);
	bool is_saved;

	lock_take(&f->lock);
	is_saved = f->file_state == FUNCTIONS_SAVED;
	lock_release(&f->lock);
	return is_saved && w->cluster == NULL;
}

void
resp_exec_share_functions(const struct resp_call *call)
{
	static const struct survey_ops ops = {share_step, merge, fini};

	if (is_settled(call->conn->worker))
		resp_ok(call->conn);
	else
		begin(call, &ops);
}
