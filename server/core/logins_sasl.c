/* server/core/logins_sasl.c: see logins_sasl.h. */
#include "server/core/logins_sasl.h"

#include "auth/auth_sasl.h"
#include "base/assert.h"
#include "base/buffer.h"
#include "server/core/logins_impl.h"
#include "server/core/worker.h"

/* The request of a login task. Its input is a name and a password, or a mechanism and a message. */
struct sasl_task {
	struct buffer input; /* both parts, each with a terminator */
	size_t first_len;
	struct auth_sasl_exchange *exchange;
	enum auth_sasl_result result;
	char user[USER_TEXT_MAX + 1]; /* for the audit log; empty unless such a user exists */
	struct slice challenge;
	void (*send_challenge)(struct conn *c, const void *request, struct slice challenge);
	bool awaits_client; /* it has sent its challenge, and outlives its report */
	max_align_t request[];
};

static struct slice
second_part(const struct sasl_task *task)
{
	ASSERT(task->input.len >= task->first_len + 2);
	return slice_of(
	    task->input.data + task->first_len + 1, task->input.len - task->first_len - 2);
}

static void
note_user(struct sasl_task *task)
{
	const struct slice user = auth_sasl_known_user();

	if (user.len > 0)
		(void)snprintf(task->user, sizeof(task->user), "%.*s", (int)user.len, user.ptr);
}

static void
check_password(void *request)
{
	struct sasl_task *task = request;
	const struct slice name = slice_of(task->input.data, task->first_len);

	task->result = auth_sasl_check(name, second_part(task)) ? AUTH_SASL_RIGHT : AUTH_SASL_WRONG;
	note_user(task);
}

static void
take_step(void *request)
{
	struct sasl_task *task = request;

	task->result =
	    auth_sasl_step(&task->exchange, task->input.data, second_part(task), &task->challenge);
	note_user(task);
}

static void
wipe_input(struct sasl_task *task)
{
	if (task->input.data != NULL)
		explicit_bzero(task->input.data, task->input.len);
	buffer_fini(&task->input);
}

static void
discard(void *request)
{
	struct sasl_task *task = request;

	wipe_input(task);
	auth_sasl_exchange_free(&task->exchange);
}

static void
conclude(struct conn *c, bool right, const char *user, login_reply *reply, const void *request)
{
	if (right)
		c->authenticated = true;
	else
		conn_count_failed_login(c, slice_of_string(user), user[0] != '\0');
	reply(c, request, right);
}

/* Only then has the task left logins.over, and can go into another list. */
static bool
is_told(struct login *login)
{
	bool told;

	lock_take(&login->logins->lock);
	told = login->state == LOGIN_TOLD;
	lock_release(&login->logins->lock);
	return told;
}

static enum report_result
task_more(struct conn *c, struct conn_report *report)
{
	struct login *login = (struct login *)(void *)report;
	struct sasl_task *task = login_task_request(login);

	if (!is_told(login))
		return REPORT_PAUSE;
	if (task->result == AUTH_SASL_CONTINUES) {
		task->awaits_client = true;
		task->send_challenge(c, task->request, task->challenge);
		return REPORT_DONE;
	}
	if (login->run == take_step)
		counter_add(c->worker, auth_cmds, 1);
	conclude(c, task->result == AUTH_SASL_RIGHT, task->user, login->reply, task->request);
	return REPORT_DONE;
}

static void
task_free(struct conn_report *report)
{
	struct login *login = (struct login *)(void *)report;
	const struct sasl_task *task = login_task_request(login);
	struct logins *l = login->logins;

	if (!task->awaits_client) {
		(void)login_end(&login);
		return;
	}
	ASSERT(login->state == LOGIN_TOLD);
	lock_take(&l->lock);
	TAILQ_INSERT_HEAD(&l->exchanges, login, entry);
	lock_release(&l->lock);
}

/* Returns the task that waits for the next step of C's client, or NULL. */
static struct login *
take_exchange(struct logins *l, const struct conn *c)
{
	struct login *login;

	lock_take(&l->lock);
	TAILQ_FOREACH(login, &l->exchanges, entry) {
		if (login->conn == c)
			break;
	}
	if (login != NULL)
		TAILQ_REMOVE(&l->exchanges, login, entry);
	lock_release(&l->lock);
	return login;
}

void
conn_end_login_steps(struct conn *c)
{
	struct logins *l = c->worker->server->logins;
	struct login *login;

	if (l != NULL && l->asks_sasl && (login = take_exchange(l, c)) != NULL)
		(void)login_end(&login);
}

/* Gives LOGIN, which may be NULL, its input and the REQUEST to reply to, and pauses its client. If
 * memory is out, frees it and returns NULL. */
static struct sasl_task *
prepare(
    struct login *login, struct slice first, struct slice second, const void *request, size_t size)
{
	struct sasl_task *task;
	char *p;

	if (login == NULL)
		return NULL;
	ASSERT(login->request_size == sizeof(*task) + size);
	task = login_task_request(login);
	login->state = LOGIN_TOLD;
	login->discard = discard;
	wipe_input(task);
	p = buffer_extend(&task->input, first.len + second.len + 2);
	if (p == NULL) {
		(void)login_end(&login);
		return NULL;
	}
	memset(p, 0, task->input.len);
	bytes_copy(p, first.ptr, first.len);
	bytes_copy(p + first.len + 1, second.ptr, second.len);
	task->first_len = first.len;
	task->awaits_client = false;
	memcpy(task->request, request, size);
	login->state = LOGIN_QUEUED;
	login->report = (struct conn_report){.more = task_more, .free = task_free};
	report_begin(login->conn, &login->report);
	return task;
}

void
conn_log_in_by_sasl(struct conn *c, struct slice name, struct slice password, login_reply *reply,
    const void *request, size_t size)
{
	struct login *login = NULL;

	ASSERT(worker_is_own(c->worker) && c->worker->server->logins->asks_sasl);
	conn_end_login_steps(c);
	if (name.len <= USER_TEXT_MAX && password.len <= USER_TEXT_MAX)
		login = login_task_new(c, sizeof(struct sasl_task) + size);
	if (prepare(login, name, password, request, size) == NULL) {
		conclude(c, false, "", reply, request);
		return;
	}
	login->reply = reply;
	login_task_start(login, check_password);
}

void
conn_log_in_step(struct conn *c, const struct login_step *step, const void *request, size_t size)
{
	struct logins *l = c->worker->server->logins;
	struct login *login = NULL;
	struct sasl_task *task;

	ASSERT(worker_is_own(c->worker) && l != NULL);
	if (step->is_first)
		conn_end_login_steps(c);
	if (l->asks_sasl)
		login =
		    step->is_first ? login_task_new(c, sizeof(*task) + size) : take_exchange(l, c);
	task = prepare(login, step->mechanism, step->message, request, size);
	if (task == NULL) {
		conn_refuse_login(c);
		step->reply(c, request, false);
		return;
	}
	conn_log_out(c);
	task->send_challenge = step->challenge;
	login->reply = step->reply;
	login_task_start(login, take_step);
}
