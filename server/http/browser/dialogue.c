/* server/http/browser/dialogue.c: see dialogue.h. */
#include "server/http/browser/dialogue.h"

#include <event2/bufferevent.h>
#include <stdlib.h>

#include "base/atomics.h"
#include "base/key_name.h"
#include "proto/resp/encode.h"
#include "proto/resp/table.h"
#include "server/core/listen.h"
#include "server/core/logins.h"
#include "server/core/server.h"
#include "server/http/exchange.h"
#include "server/http/inside.h"
#include "server/http/reply.h"
#include "server/resp/acl/acl.h"
#include "server/resp/acl/renames.h"
#include "server/settings/settings.h"

/* Expired fields fill no page, however many are scanned. */
#define STEPS_MAX 32u

/* Room for the longest key, URI-encoded. */
#define FORM_MAX (4 * (size_t)KEY_BYTES_MAX)

#define NO_MEMORY "the server is out of memory"

/* ---------------------------------------------------------------- the end */

static void
dialogue_free(struct dialogue *d)
{
	if (d->io != NULL)
		bufferevent_free(d->io);
	if (d->json.out != NULL)
		(void)fclose(d->json.out);
	free(d->body);
	buffer_fini(&d->excerpt.parts);
	buffer_fini(&d->tried);
	buffer_fini(&d->commands);
	buffer_fini(&d->parameters);
	buffer_fini(&d->keys);
	free(d);
}

static void
on_client_gone(struct evhttp_connection *connection UNUSED, void *dialogue)
{
	dialogue_free(dialogue);
}

void
dialogue_refuse(struct dialogue *d, int status, const char *why)
{
	reply_error(exchange_resume(d->request), status, "%s", why);
	dialogue_free(d);
}

void
dialogue_pass_error(struct dialogue *d, struct slice error)
{
	const bool is_forbidden =
	    slice_has_prefix(error, "NOPERM") || slice_has_prefix(error, "NOAUTH");

	reply_error(exchange_resume(d->request), is_forbidden ? REPLY_FORBIDDEN : HTTP_SERVUNAVAIL,
	    "%.*s", (int)error.len, error.ptr);
	dialogue_free(d);
}

void
dialogue_finish(struct dialogue *d)
{
	json_close(&d->json, '}');
	(void)fputc('\n', d->json.out);
	if (fflush(d->json.out) != 0 || ferror(d->json.out)) {
		dialogue_refuse(d, HTTP_SERVUNAVAIL, NO_MEMORY);
		return;
	}
	reply_text(
	    exchange_resume(d->request), HTTP_OK, REPLY_JSON, slice_of(d->body, d->body_len));
	dialogue_free(d);
}

bool
dialogue_page_is_full(const struct dialogue *d)
{
	return d->rows >= DIALOGUE_PAGE_ROWS || d->received >= DIALOGUE_PAGE_BYTES ||
	    d->steps >= STEPS_MAX;
}

/* ---------------------------------------------------------------- commands */

/* Workers apply rename-command through the rules of a user, which a token's holder does not have. */
static bool
is_hidden(const struct dialogue *d, struct slice name)
{
	struct logins *logins = d->site->server->logins;
	const struct user_list *list = logins != NULL ? logins_take_latest(logins) : NULL;
	bool hidden;

	if (list == NULL)
		return false;
	hidden = resp_renames_hide(&list->users, name);
	logins_release(logins, &list);
	return hidden;
}

/* The worker decides. Asking first only keeps a page from logging hundreds of refusals. */
static bool
seems_permitted(const struct dialogue *d, const struct acl_request *command)
{
	struct logins *logins = d->site->server->logins;
	const struct user_list *list;
	const struct user *user;
	struct auth_verdict verdict;

	if (d->client->trusted)
		return true;
	list = logins_take(logins);
	user = users_find(&list->users, slice_of_string(d->client->user));
	if (user != NULL && user->rules.len > 0)
		verdict = resp_acl_check(user, command);
	else
		verdict = authorize_user(
		    user, demand_of_key(USER_READ, &command->argv[command->argc - 1]));
	logins_release(logins, &list);
	return verdict.kind == AUTH_PERMITTED;
}

void
dialogue_ask(struct dialogue *d, const char *name, const struct slice *arguments, unsigned count)
{
	if (is_hidden(d, slice_of_string(name)))
		d->hidden = name;
	resp_encode_count(&d->commands, count + 1);
	resp_encode_word(&d->commands, slice_of_string(name));
	for (unsigned i = 0; i < count; i++)
		resp_encode_word(&d->commands, arguments[i]);
	d->expected++;
}

void
dialogue_try(struct dialogue *d, unsigned op, struct slice key)
{
	struct slice name = slice_of_string(resp_row(op)->name), words[3];
	struct acl_request command = {.op = op, .argv = words, .db = d->db};
	bool is_sent;

	ASSERT(!(resp_row(op)->flags & CMD_WRITE));
	words[command.argc++] = slice_take_until(&name, '|');
	if (name.len > 0)
		words[command.argc++] = name;
	words[command.argc++] = key;
	is_sent = !is_hidden(d, words[0]) && seems_permitted(d, &command);
	buffer_append(&d->tried, is_sent ? SLICE_LITERAL("y") : SLICE_LITERAL("n"));
	if (is_sent) {
		resp_encode(&d->commands, words, command.argc);
		d->expected++;
	}
}

struct excerpt_part
dialogue_take_tried(struct dialogue *d)
{
	ASSERT(d->tried_taken < d->tried.len);
	if (d->tried.data[d->tried_taken++] == 'y')
		return excerpt_take(&d->replies);
	return (struct excerpt_part){.type = '_', .text = SLICE_LITERAL("")};
}

/* ---------------------------------------------------------------- steps */

static void
run_step(struct dialogue *d)
{
	ASSERT(d->excerpt.replies >= d->expected);
	d->replies = buffer_bytes(&d->excerpt.parts);
	d->expected = d->excerpt.replies = 0;
	d->commands.len = 0;
	d->steps++;
	d->next(d);
}

void
dialogue_send(struct dialogue *d, dialogue_step *next)
{
	const bool is_whole = !d->commands.failed && !d->tried.failed && !d->keys.failed;

	d->next = next;
	d->excerpt.parts.len = 0;
	if (d->hidden != NULL) {
		reply_error(exchange_resume(d->request), REPLY_FORBIDDEN,
		    "this needs the command %s, which rename-command has renamed or disabled",
		    d->hidden);
		dialogue_free(d);
	} else if (is_whole && d->expected == 0) {
		run_step(d);
	} else if (!is_whole || bufferevent_write(d->io, d->commands.data, d->commands.len) != 0) {
		dialogue_refuse(d, HTTP_SERVUNAVAIL, NO_MEMORY);
	}
}

static void
on_read(struct bufferevent *io, void *dialogue)
{
	struct dialogue *d = dialogue;
	char bytes[4096];
	size_t len;

	while ((len = bufferevent_read(io, bytes, sizeof(bytes))) > 0) {
		d->received += len;
		if (!excerpt_feed(&d->excerpt, slice_of(bytes, len))) {
			dialogue_refuse(d, HTTP_SERVUNAVAIL, "cannot read the reply to a command");
			return;
		}
	}
	if (d->excerpt.replies >= d->expected)
		run_step(d);
}

static void
on_event(struct bufferevent *io UNUSED, short what, void *dialogue)
{
	struct dialogue *d = dialogue;
	const char *why =
	    "the request was interrupted; its user may have been removed or disconnected";

	if (!logins_are_current(d->site->server->logins))
		why = LOGINS_NOT_CURRENT;
	else if (what & BEV_EVENT_TIMEOUT)
		why = "a command got no reply; clients may be paused, or a node may be down";
	dialogue_refuse(d, HTTP_SERVUNAVAIL, why);
}

/* ---------------------------------------------------------------- the beginning */

/* SELECT is a step of its own: after a refusal, the next commands would run in database 0. */
static void
on_selected(struct dialogue *d)
{
	const struct excerpt_part reply = excerpt_take(&d->replies);

	if (reply.type == '-')
		dialogue_pass_error(d, reply.text);
	else
		d->first(d);
}

static void
select_database(struct dialogue *d)
{
	char text[NUMBER_U64_MAX_LEN + 1];
	const struct slice db = {text, (size_t)snprintf(text, sizeof(text), "%u", d->db)};

	json_open(&d->json, NULL, '{');
	json_put_number(&d->json, "database", d->db);
	if (d->db != 0)
		dialogue_ask(d, "SELECT", &db, 1);
	dialogue_send(d, on_selected);
}

/* A POST has further parameters in its body. Returns what is wrong with them, or NULL. */
static const char *
take_parameters(struct dialogue *d, unsigned accepted)
{
	const char *query = evhttp_uri_get_query(evhttp_request_get_evhttp_uri(d->request));
	struct evbuffer *form = evhttp_request_get_input_buffer(d->request);
	const size_t form_len = request_is_read(d->request) ? 0 : evbuffer_get_length(form);
	const unsigned databases = settings_databases(d->site->server->settings);
	char *copy;

	if (form_len > FORM_MAX)
		return "the request's body is too long for a key or a pattern";
	buffer_printf(&d->parameters, "%s&", query != NULL ? query : "");
	if ((copy = buffer_extend(&d->parameters, form_len)) == NULL)
		return NO_MEMORY;
	(void)evbuffer_copyout(form, copy, form_len);
	if (!query_parse(&d->query, d->parameters.data, d->parameters.len, accepted))
		return d->query.error;
	if (number_parse_u32(query_value_or(&d->query, QUERY_DB, "0"), &d->db) && d->db < databases)
		return NULL;
	(void)snprintf(d->query.error, sizeof(d->query.error), "db must be a number from 0 to %u",
	    databases - 1);
	return d->query.error;
}

static bool
connect_to_worker(struct dialogue *d)
{
	struct evhttp_connection *connection = evhttp_request_get_connection(d->request);
	struct endpoint address;

	endpoint_of(bufferevent_getfd(evhttp_connection_get_bufferevent(connection)), &address);
	if ((d->io = inside_connect(d->site->base, d->site->server, d->client, address)) == NULL)
		return false;
	bufferevent_setcb(d->io, on_read, NULL, on_event, d);
	return bufferevent_enable(d->io, EV_READ | EV_WRITE) == 0;
}

void
dialogue_begin(struct http_site *site, struct evhttp_request *request, unsigned accepted,
    size_t size, dialogue_step *first)
{
	struct dialogue *d;
	const char *wrong;

	ASSERT(size >= sizeof(*d));
	if (!load_relaxed(&site->server->settings->http_browser)) {
		reply_header(request, "Ringcache-Option", "http-browser");
		reply_error(request, REPLY_FORBIDDEN,
		    "the key browser is off; enable it on this server with --http-browser");
		return;
	}
	if (site->client == NULL || (d = calloc(1, size)) == NULL) {
		reply_error(request, HTTP_SERVUNAVAIL, NO_MEMORY);
		return;
	}
	*d = (struct dialogue){
	    .site = site, .request = request, .client = site->client, .first = first};
	d->json.out = open_memstream(&d->body, &d->body_len);
	exchange_suspend(request, on_client_gone, d);
	if ((wrong = take_parameters(d, accepted)) != NULL)
		dialogue_refuse(
		    d, d->parameters.failed ? HTTP_SERVUNAVAIL : HTTP_BADREQUEST, wrong);
	else if (d->json.out == NULL || !connect_to_worker(d))
		dialogue_refuse(d, HTTP_SERVUNAVAIL, "the server is too busy; try again later");
	else
		select_database(d);
}
