/* server/resp/script/cluster.c: the SCRIPT commands that ask all nodes.
 *
 *	question               answer
 *	[FETCH][sha]           ['1' if it was loaded, or '0'][text], or nothing
 *	[STORE][text]          nothing
 *	[FLUSH]                nothing
 *	[KILL]["force", or nothing]  [enum kill_result]
 *
 * A node that misses a STORE fetches the script when it needs it. But in a rolling restart no node may
 * need it before the last one that has it stops, so a new link repeats the STOREs.
 */
#include "auth/users.h"
#include "server/link/link.h"
#include "server/resp/script/cache.h"
#include "server/resp/script/script.h"
#include "server/resp/script/vm.h"

#define REPEATED_MAX ((size_t)4 << 20)

enum question { FETCH, STORE, FLUSH, KILL };
enum kill_result { NOT_BUSY, UNKILLABLE, KILLED };

struct script_survey {
	struct survey survey;         /* the first member */
	struct buffer question, shas; /* SHAS: counted */
	struct slice rest;            /* of SHAS */
	bool has_asked;
	char killed; /* enum kill_result */
};

/* ---------------------------------------------------------------- at each node */

static void
store(struct scripts *all, struct slice text, bool is_loaded)
{
	char error[SOURCE_ERROR_MAX];
	struct script *s = scripts_add(all, text, is_loaded, error);

	if (s != NULL)
		store_relaxed(&s->compiles, true);
	script_release(&s);
}

static void
answer_fetch(struct scripts *all, struct slice sha, struct buffer *answer)
{
	struct script *s = scripts_find(all, sha);

	if (s == NULL)
		return;
	lock_take(&all->lock);
	buffer_append(answer, slice_of(s->is_loaded ? "1" : "0", 1));
	lock_release(&all->lock);
	buffer_append(answer, slice_of(s->text, s->len));
	script_release(&s);
}

static void
answer_kill(struct scripts *all, bool is_forced, struct buffer *answer)
{
	char result = load_relaxed(&all->busy[true]) > 0 ? UNKILLABLE : NOT_BUSY;

	if (load_relaxed(&all->busy[false]) > 0 || (is_forced && result == UNKILLABLE))
		result = KILLED;
	(void)add_relaxed(&all->kills[is_forced], 1);
	buffer_append(answer, slice_of(&result, 1));
}

static bool
answer_question(struct worker *w, struct slice question, struct buffer *answer)
{
	struct slice rest = question;

	if (question.len == 0 || w->server->resp == NULL)
		return false;
	slice_advance(&rest, 1);
	if (question.ptr[0] == FETCH)
		answer_fetch(scripts_of(w), rest, answer);
	else if (question.ptr[0] == STORE)
		store(scripts_of(w), rest, true);
	else if (question.ptr[0] == FLUSH)
		scripts_flush(scripts_of(w));
	else if (question.ptr[0] == KILL)
		answer_kill(scripts_of(w), slice_is(rest, "force"), answer);
	else
		return false;
	return true;
}

unsigned
script_question_needs(struct slice question)
{
	return question.len > 0 && question.ptr[0] == KILL ? USER_ADMINISTER : USER_SCRIPT;
}

bool
script_question_destroys(struct slice question)
{
	return question.len > 0 && (question.ptr[0] == FLUSH || question.ptr[0] == KILL);
}

const struct survey_topic script_topic = {SURVEY_SCRIPTS, answer_question};

void
script_link_up(struct link *l)
{
	const struct worker *w = link_worker(l);
	struct buffer texts = {0}, question = {0};
	const char kind = STORE;
	struct slice text;

	if (w->id != 0 || !link_outgoing(l) || w->server->resp == NULL)
		return;
	scripts_list_loaded(scripts_of(w), SURVEY_QUESTION_MAX, REPEATED_MAX, &texts);
	for (struct slice rest = buffer_bytes(&texts);
	     !texts.failed && slice_take_counted(&rest, &text);) {
		question.len = 0;
		buffer_append(&question, slice_of(&kind, 1));
		buffer_append(&question, text);
		if (question.failed || !survey_tell(l, &script_topic, buffer_bytes(&question)))
			break;
	}
	buffer_fini(&question);
	buffer_fini(&texts);
}

/* ---------------------------------------------------------------- at the client's node */

static void
set_question(struct script_survey *s, char kind, struct slice bytes)
{
	s->question.len = 0;
	buffer_append(&s->question, slice_of(&kind, 1));
	buffer_append(&s->question, bytes);
}

static bool
ask(struct script_survey *s)
{
	s->has_asked = true;
	if (s->question.failed)
		s->survey.conn->out.broken = true;
	else
		survey_ask(&s->survey, &script_topic, buffer_bytes(&s->question), SURVEY_EVERY_NODE,
		    SURVEY_RESPONSIVE);
	return true;
}

static bool
merge(struct survey *survey, struct slice answer)
{
	struct script_survey *s = (struct script_survey *)survey;

	if (answer.len > 0 && s->question.data[0] == FETCH)
		store(scripts_of(survey->conn->worker), slice_of(answer.ptr + 1, answer.len - 1),
		    answer.ptr[0] == '1');
	else if (answer.len > 0 && answer.ptr[0] > s->killed)
		s->killed = answer.ptr[0];
	return true;
}

static void
fini(struct survey *survey)
{
	buffer_fini(&((struct script_survey *)survey)->question);
	buffer_fini(&((struct script_survey *)survey)->shas);
}

static bool
find_step(struct survey *survey)
{
	struct script_survey *s = (struct script_survey *)survey;
	struct slice rest = s->rest, sha;
	struct script *script;

	if (!slice_take_counted(&rest, &sha))
		return false;
	script = scripts_find(scripts_of(survey->conn->worker), sha);
	if (script == NULL && sha.len == SHA_LEN && !s->has_asked) {
		set_question(s, FETCH, sha);
		return ask(s);
	}
	if (survey->reply_to.op == OP_RESP_SCRIPT_EXISTS)
		resp_integer(survey->conn, script != NULL);
	else if (script != NULL)
		resp_bulk(survey->conn, slice_of(script->text, script->len));
	else
		resp_error(survey->conn, "NOSCRIPT No matching script.");
	script_release(&script);
	s->has_asked = false;
	s->rest = rest;
	return rest.len > 0;
}

void
resp_exec_script_find(const struct resp_call *call)
{
	static const struct survey_ops ops = {find_step, merge, fini};
	struct script_survey *s =
	    survey_begin(call->conn, command_reply_to(call->cmd), &ops, sizeof(*s));

	if (s == NULL)
		return;
	for (uint32_t i = 2; i < call->argc; i++)
		buffer_append_counted(&s->shas, call->argv[i]);
	s->rest = buffer_bytes(&s->shas);
	if (s->shas.failed)
		survey_fail(&s->survey, OUTCOME_NO_MEMORY);
	else if (call->cmd->op == OP_RESP_SCRIPT_EXISTS)
		resp_array(call->conn, call->argc - 2);
}

static bool
tell_step(struct survey *survey)
{
	struct script_survey *s = (struct script_survey *)survey;

	if (!s->has_asked || s->question.failed)
		return ask(s);
	if (s->question.data[0] != KILL || s->killed == KILLED)
		resp_ok(survey->conn);
	else if (s->killed == NOT_BUSY)
		resp_error(survey->conn, "NOTBUSY No scripts in execution right now.");
	else
		resp_error(survey->conn,
		    "UNKILLABLE The script has already written. SCRIPT KILL FORCE stops it, and keeps its writes.");
	return false;
}

static void
tell_all(const struct resp_call *call, char kind, struct slice bytes)
{
	static const struct survey_ops ops = {tell_step, merge, fini};
	struct script_survey *s =
	    survey_begin(call->conn, command_reply_to(call->cmd), &ops, sizeof(*s));

	if (s != NULL)
		set_question(s, kind, bytes);
}

void
resp_exec_script_flush(const struct resp_call *call)
{
	if (call->argc == 2 ||
	    (call->argc == 3 &&
		(resp_word_is(call->argv[2], "sync") || resp_word_is(call->argv[2], "async"))))
		tell_all(call, FLUSH, SLICE_LITERAL(""));
	else
		resp_error(call->conn, "ERR SCRIPT FLUSH only support SYNC|ASYNC option");
}

void
resp_exec_script_kill(const struct resp_call *call)
{
	tell_all(call, KILL, call->argc > 2 ? SLICE_LITERAL("force") : SLICE_LITERAL(""));
}

void
resp_exec_share_script(const struct resp_call *call)
{
	store(scripts_of(call->conn->worker), call->argv[1], true);
	if (call->argv[1].len < SURVEY_QUESTION_MAX)
		tell_all(call, STORE, call->argv[1]);
	else
		resp_ok(call->conn);
}
