/* server/resp/function/running.c: FUNCTION STATS and KILL, which ask all nodes.
 *
 *	question                  answer
 *	[STATS]                   [version][libraries 8][functions 8], and for the longest call
 *	                          [milliseconds 8]<name><word>*
 *	[KILL][1 with FORCE]      [enum kill_result]
 */
#include "auth/users.h"
#include "base/monotonic.h"
#include "server/resp/function/impl.h"
#include "server/resp/impl.h"

/* Of a command, as in the slow log. */
#define SHOWN_WORDS 32u

/* The name of the command, that of the function, and the number of keys. */
#define PUBLIC_WORDS 3u

enum kill_result { NOT_BUSY, UNKILLABLE, KILLED };

struct inquiry {
	struct survey survey; /* the first member */
	char question[2];
	size_t question_len;
	bool has_asked;

	char killed; /* enum kill_result */

	struct libset_version version;
	uint64_t libraries, functions, ms;
	struct buffer words; /* counted: the name and the command of the longest call */
};

/* ---------------------------------------------------------------- at each node */

void
functions_set_busy(const struct worker *w, struct busy_function *b, bool is_busy)
{
	struct functions *f = functions_of(w);

	lock_take(&f->lock);
	if (is_busy)
		LIST_INSERT_HEAD(&f->busy, b, entry);
	else
		LIST_REMOVE(b, entry);
	lock_release(&f->lock);
}

static void
append_call(struct buffer *answer, const struct busy_function *b)
{
	buffer_append_u64(answer, (monotonic_us() - b->begun) / 1000);
	buffer_append_counted(answer, slice_of_string(b->name));
	for (uint32_t i = 0; i < b->call->argc && i < SHOWN_WORDS; i++)
		buffer_append_counted(
		    answer, slice_of(b->call->argv[i].ptr, (size_t)resp_shown(b->call->argv[i])));
}

void
functions_answer_stats(struct functions *f, struct buffer *answer)
{
	const struct busy_function *b, *longest = NULL;

	lock_take(&f->lock);
	libset_append_version(answer, f->libset->version);
	buffer_append_u64(answer, f->libset->library_count);
	buffer_append_u64(answer, f->libset->function_count);
	LIST_FOREACH(b, &f->busy, entry)
		if (longest == NULL || b->begun < longest->begun)
			longest = b;
	if (longest != NULL)
		append_call(answer, longest);
	lock_release(&f->lock);
}

void
functions_answer_kill(struct functions *f, bool is_forced, struct buffer *answer)
{
	struct busy_function *b;
	char result = NOT_BUSY;

	lock_take(&f->lock);
	LIST_FOREACH(b, &f->busy, entry) {
		if (is_forced || !b->has_written) {
			store_relaxed(&b->is_killed, true);
			result = KILLED;
		} else if (result == NOT_BUSY) {
			result = UNKILLABLE;
		}
	}
	lock_release(&f->lock);
	buffer_append(answer, slice_of(&result, 1));
}

/* ---------------------------------------------------------------- at the client's node */

static bool
ask(struct inquiry *q)
{
	q->has_asked = true;
	survey_ask(&q->survey, &function_topic, slice_of(q->question, q->question_len),
	    SURVEY_EVERY_NODE, SURVEY_RESPONSIVE);
	return true;
}

static void
fini(struct survey *survey)
{
	buffer_fini(&((struct inquiry *)survey)->words);
}

static void
begin(const struct resp_call *call, const struct survey_ops *ops, char kind)
{
	struct inquiry *q = survey_begin(call->conn, command_reply_to(call->cmd), ops, sizeof(*q));

	if (q == NULL)
		return;
	q->question[0] = kind;
	q->question[1] = 1;
	q->question_len = call->argc - 1;
}

static bool
merge_stats(struct survey *survey, struct slice answer)
{
	struct inquiry *q = (struct inquiry *)survey;
	struct libset_version version;
	uint64_t libraries, functions, ms;

	if (!libset_take_version(&answer, &version) || !slice_take_u64(&answer, &libraries) ||
	    !slice_take_u64(&answer, &functions))
		return false;
	if (libset_compare(version, q->version) > 0) {
		q->version = version;
		q->libraries = libraries;
		q->functions = functions;
	}
	if (slice_take_u64(&answer, &ms) && ms >= q->ms) {
		q->ms = ms;
		q->words.len = 0;
		buffer_append(&q->words, answer);
	}
	return true;
}

/* The keys and arguments may be another user's. */
static void
reply_running(struct conn *c, const struct inquiry *q)
{
	const size_t most = resp_has_permission(c, USER_ADMINISTER) ? SHOWN_WORDS : PUBLIC_WORDS;
	struct slice words = buffer_bytes(&q->words), word;
	size_t n = 0;

	if (!slice_take_counted(&words, &word)) {
		resp_null(c);
		return;
	}
	resp_map(c, 3);
	resp_bulk_string(c, "name");
	resp_bulk(c, word);
	resp_bulk_string(c, "command");
	for (struct slice rest = words; n < most && slice_take_counted(&rest, &word);)
		n++;
	for (resp_array(c, n); n > 0 && slice_take_counted(&words, &word); n--)
		resp_bulk(c, word);
	resp_integer_field(c, "duration_ms", (int64_t)q->ms);
}

static bool
stats_step(struct survey *survey)
{
	struct inquiry *q = (struct inquiry *)survey;
	struct conn *c = survey->conn;

	if (!q->has_asked)
		return ask(q);
	resp_map(c, 2);
	resp_bulk_string(c, "running_script");
	reply_running(c, q);
	resp_bulk_string(c, "engines");
	resp_map(c, 1);
	resp_bulk_string(c, "LUA");
	resp_map(c, 2);
	resp_integer_field(c, "libraries_count", (int64_t)q->libraries);
	resp_integer_field(c, "functions_count", (int64_t)q->functions);
	return false;
}

void
resp_exec_function_stats(const struct resp_call *call)
{
	static const struct survey_ops ops = {stats_step, merge_stats, fini};

	begin(call, &ops, FUNCTIONS_STATS);
}

static bool
merge_kill(struct survey *survey, struct slice answer)
{
	struct inquiry *q = (struct inquiry *)survey;

	if (answer.len > 0 && answer.ptr[0] > q->killed)
		q->killed = answer.ptr[0];
	return answer.len > 0;
}

static bool
kill_step(struct survey *survey)
{
	struct inquiry *q = (struct inquiry *)survey;

	if (!q->has_asked)
		return ask(q);
	if (q->killed == NOT_BUSY)
		resp_error(survey->conn, "NOTBUSY No scripts in execution right now.");
	else if (q->killed == UNKILLABLE)
		resp_error(survey->conn,
		    "UNKILLABLE The function has already written. FUNCTION KILL FORCE stops it, and keeps its writes.");
	else
		resp_ok(survey->conn);
	return false;
}

void
resp_exec_function_kill(const struct resp_call *call)
{
	static const struct survey_ops ops = {kill_step, merge_kill, fini};

	begin(call, &ops, FUNCTIONS_KILL);
}
