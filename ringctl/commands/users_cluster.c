/* ringctl/commands/users_cluster.c: the users that are cluster state. See users.h.
 *
 * The login comes first, so that the audit log has the administrator's name. The secret takes over
 * whatever is wrong with the login, because it is the way to restore access. */
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "auth/user_rules.h"
#include "base/number.h"
#include "ringctl/buffer.h"
#include "ringctl/commands/users.h"
#include "ringctl/record.h"
#include "ringctl/remembered.h"

#define EDIT_TIMEOUT_MS 20000 /* the server gives up after 15 s */
#define LIST_ATTEMPTS   5u
#define LIST_BYTES_MAX  (2 * (size_t)USERS_TEXT_MAX)
#define USE_A_FILE      "specify the users file with --users=FILE"
#define CHECK_OUTCOME   "The change may still take effect; check it with ringctl users list or check"

/* ---------------------------------------------------------------- asking */

/* Sends `users VERB ARGUMENT`, like session_ask. */
static bool
ask(struct session *s, const struct user_book *book, const char *verb, struct slice argument,
    struct slice *line)
{
	struct options patient = *book->o;
	struct buffer request = {0};
	bool answered;

	if (strcmp(verb, "list") != 0)
		patient.timeout = MAX(patient.timeout, EDIT_TIMEOUT_MS);
	buffer_printf(&request, "users %s%s%.*s%s", verb, argument.len > 0 ? " " : "",
	    (int)argument.len, argument.ptr, book->uses_secret ? "" : "\r\n");
	(void)allocated(request.failed ? NULL : &request);
	session_close(s);
	if (book->uses_secret)
		answered = operator_ask(
		    s, &patient, &book->node, FRAME_POOLS, buffer_bytes(&request), line);
	else
		answered = session_ask(s, &patient, &book->node, buffer_bytes(&request), line);
	buffer_fini(&request);
	return answered;
}

static bool
is_listing(struct slice line)
{
	return slice_has_prefix(line, "USER ") || slice_has_prefix(line, "VERSION ");
}

_Noreturn static void
reject(const struct user_book *book, struct slice line)
{
	record_reject(&(struct record_target){.o = book->o}, "users", line);
}

/* Whether the servers answer, and say that their users are not cluster state. */
static bool
has_files(const struct options *o)
{
	struct slice list = slice_of_string(o->server);
	json_t *stats = NULL;
	struct address a;
	const char *why;
	bool has_them;

	while (stats == NULL && address_next(&list, &a))
		stats = client_group_at(o, &a, "config", NULL, &why);
	has_them = stats != NULL && strcmp(string_in(stats, "cluster-users"), "yes") != 0;
	json_decref(stats);
	return has_them;
}

/* No server lists its users. WHY is the reason, unless one has replied with ERROR. */
_Noreturn static void
give_up(const struct user_book *book, const char *why, struct slice error)
{
	const struct options *o = book->o;

	if (has_files(o))
		die(STATUS_USAGE,
		    "the users of %s are in a file, not cluster state (--cluster-users). Run this "
		    "command on each node, and " USE_A_FILE ", as in the node's options",
		    o->server);
	if (error.len > 0)
		reject(book, error);
	if (why == client_denied)
		die(STATUS_REFUSED,
		    "%s: %s; ringctl users needs the administer permission, or --secret=FILE with the cluster secret",
		    o->server, why);
	if (!o->has_server && !client_is_refusal(why))
		die(STATUS_USAGE, USE_A_FILE ", or the cluster with --server (%s: %s)", o->server,
		    why);
	client_give_up(o, why);
}

/* The letter of the option that has supplied the login. */
static int
login_option(const struct options *o)
{
	if (o->user == user_in_url)
		return 's';
	return o->user == o->password_file ? 'W' : 'u';
}

/* What is only remembered does not override a login on the command line. */
static bool
may_use_secret(const struct options *o)
{
	if (!is_operator(o))
		return false;
	if (o->user == NULL || remembered_has(login_option(o)))
		return true;
	return !remembered_has(o->secret != NULL ? 'S' : 'C');
}

/* Chooses the node and the port. LINE is then the first line of its list, and S has the rest. */
static void
find_node(struct session *s, struct user_book *book, struct slice *line)
{
	const unsigned ways = may_use_secret(book->o) ? 2 : 1;
	const char *why = "no server specified; use --server";
	struct buffer error = {0};

	for (unsigned way = 0; way < ways; way++) {
		struct slice list = slice_of_string(book->o->server);

		book->uses_secret = way == 1;
		while (address_next(&list, &book->node)) {
			if (!ask(s, book, "list", SLICE_LITERAL(""), line)) {
				if (!client_is_refusal(why) ||
				    (book->uses_secret && book->o->secret != NULL))
					why = s->why;
			} else if (is_listing(*line)) {
				buffer_fini(&error);
				return;
			} else if (error.len == 0) {
				buffer_append(&error, *line);
			}
		}
	}
	give_up(book, why, buffer_bytes(&error));
}

/* ---------------------------------------------------------------- the list */

static struct slice
next_line(struct session *s, const struct user_book *book)
{
	struct slice line;

	if (!session_line(s, &line))
		client_give_up(book->o, s->why);
	return line;
}

/* Appends the users of the page that begins with LINE to TEXT. Returns the last name, which points
 * into TEXT, if another page follows. */
static struct slice
read_page(struct session *s, struct user_book *book, struct slice line, struct buffer *text)
{
	size_t last = text->len;

	for (; slice_take_prefix(&line, "USER "); line = next_line(s, book)) {
		last = text->len;
		buffer_put(text, line.ptr, line.len);
		buffer_put(text, "\n", 1);
		if (text->len > LIST_BYTES_MAX)
			die(STATUS_REFUSED, "%s: the list of users does not end", book->o->server);
	}
	if (!slice_take_prefix(&line, "VERSION ") || !number_parse_u64(line, &book->version))
		reject(book, line);
	if (!slice_is(next_line(s, book), "MORE") || last == text->len)
		return SLICE_LITERAL("");
	line = slice_of(text->data + last, text->len - last);
	return user_rules_take_word(&line);
}

/* Returns false if the users have changed between two pages. */
static bool
read_pages(struct user_book *book, struct buffer *text)
{
	struct session s = {0};
	struct slice line, after;
	uint64_t version;

	text->len = 0;
	find_node(&s, book, &line);
	after = read_page(&s, book, line, text);
	version = book->version;
	while (after.len > 0 && book->version == version) {
		if (!ask(&s, book, "list", after, &line))
			client_give_up(book->o, s.why);
		after = read_page(&s, book, line, text);
	}
	session_close(&s);
	return book->version == version;
}

void
users_cluster_read(struct user_book *book)
{
	char error[USERS_ERROR_MAX];
	struct buffer text = {0};

	book->name = "the cluster";
	for (unsigned attempt = 1; !read_pages(book, &text); attempt++)
		if (attempt == LIST_ATTEMPTS)
			die(STATUS_REFUSED, "the users keep changing; repeat the command");
	if (!users_init_text(&book->users, buffer_bytes(&text), error))
		die(STATUS_REFUSED,
		    "cannot read the cluster's users: %s. Use the ringctl of the nodes' release",
		    error);
	buffer_fini(&text);
}

/* ---------------------------------------------------------------- changes */

/* Takes "OK <version> [<nodes that have it> <nodes>]". */
static void
take_reply(struct user_book *book, struct slice line)
{
	char text[SESSION_QUOTE_MAX];
	struct slice confirmed;

	if (slice_take_prefix(&line, "UNKNOWN "))
		die(STATUS_NO_SERVER, "%s. " CHECK_OUTCOME, session_quote(text, line));
	if (!slice_take_prefix(&line, "OK ") ||
	    !number_parse_u64(slice_take_until(&line, ' '), &book->version))
		reject(book, line);
	confirmed = slice_take_until(&line, ' ');
	book->is_everywhere = slice_equal(confirmed, line);
}

void
users_cluster_edit(struct user_book *book, struct slice edit)
{
	struct session s = {0};
	struct slice line;

	if (ask(&s, book, "edit", edit, &line))
		take_reply(book, line);
	else if (session_was_refused(&s))
		client_give_up(book->o, s.why);
	else
		die(STATUS_NO_SERVER, "%.*s:%u has not answered. " CHECK_OUTCOME,
		    (int)book->node.host.len, book->node.host.ptr, book->node.port);
	session_close(&s);
}

json_t *
users_cluster_trust(const struct options *o)
{
	struct user_book book = {.o = o, .uses_secret = true};
	struct slice list = slice_of_string(o->server), line;
	struct session s = {0};

	need_operator(o, "users trust");
	if (!address_next(&list, &book.node) || list.len > 0)
		die(STATUS_USAGE, "users trust applies to one node; specify it with --server");
	if (!o->yes) {
		(void)fprintf(stderr,
		    "%s will accept the users that it has saved, although the other nodes may since have removed a user or changed a password.\n",
		    o->server);
		require_consent();
	}
	if (!ask(&s, &book, "trust", SLICE_LITERAL(""), &line))
		client_give_up(o, s.why);
	take_reply(&book, line);
	session_close(&s);
	return json_pack("{s:s, s:s, s:I}", "done", "trusted", "name", o->server, "version",
	    (json_int_t)book.version);
}

/* ---------------------------------------------------------------- who lacks the version */

/* Returns NULL if the node NAME and its sidecars have VERSION. */
static json_t *
describe_lag(json_t *stats, struct slice name, uint64_t version)
{
	const long long sidecars = figure_number(node_figure(stats, name, "users_sidecars_behind"));
	const char *state = "current";

	if (node_figure(stats, name, "uptime") == NULL)
		state = "down";
	else if (figure_unsigned(node_figure(stats, name, "users_version"), 0) < version)
		state = "behind";
	else if (sidecars == 0)
		return NULL;
	return json_pack("{s:o, s:s, s:I, s:s*}", "node", json_of(name), "state", state, "sidecars",
	    (json_int_t)sidecars, "sidecar_addresses",
	    node_figure(stats, name, "users_sidecars_behind_at"));
}

/* Returns JSON's null if the node does not say: the change may have ended ringctl's own login. */
static json_t *
find_pending(const struct user_book *book)
{
	struct options o = *book->o;
	struct topology *t = NULL;
	json_t *stats, *pending;
	const char *why;

	if (book->uses_secret)
		o.user = NULL;
	if ((stats = client_cluster_try(&o, &t, &why)) == NULL)
		return why == client_no_member ? json_array() : json_null();
	pending = allocated(json_array());
	for (unsigned i = 0; i < topology_count(t); i++) {
		json_t *lag = describe_lag(stats, topology_node_name(t, i), book->version);

		if (lag != NULL)
			(void)json_array_append_new(pending, lag);
	}
	json_decref(stats);
	topology_free(&t);
	return pending;
}

void
users_cluster_report(const struct user_book *book, json_t *result)
{
	put_count(result, "version", book->version);
	(void)json_object_set_new(
	    result, "pending", book->is_everywhere ? json_array() : find_pending(book));
}

static void
print_lag(FILE *out, json_t *lag)
{
	const char *node = string_in(lag, "node"), *state = string_in(lag, "state");
	const char *addresses = text_in(lag, "sidecar_addresses");
	const long long sidecars = number_in(lag, "sidecars");

	if (strcmp(state, "down") == 0)
		(void)fprintf(out,
		    "not yet on node %s: it is down or unreachable, and gets the users when it returns\n",
		    node);
	else if (strcmp(state, "behind") == 0)
		(void)fprintf(out,
		    "not yet on node %s: it is up, but has earlier users; see its log\n", node);
	if (sidecars > 0)
		(void)fprintf(out, "not yet on %lld sidecar%s of node %s%s%s\n", sidecars,
		    sidecars == 1 ? "" : "s", node, addresses != NULL ? ": " : "",
		    addresses != NULL ? addresses : "");
}

/* The standard output of a listing has only users. */
void
users_cluster_print(json_t *result)
{
	json_t *pending = json_object_get(result, "pending");
	const bool is_change = text_in(result, "done") != NULL;
	FILE *out = is_change ? stdout : stderr;

	(void)fflush(stdout);
	if (json_is_null(pending))
		(void)fputs(
		    "cannot tell which nodes have these users; check with ringctl status\n", out);
	else if (is_change && pending != NULL && json_array_size(pending) == 0)
		(void)puts("all nodes and their sidecars have the change");
	for (size_t i = 0; i < json_array_size(pending); i++)
		print_lag(out, json_array_get(pending, i));
}
