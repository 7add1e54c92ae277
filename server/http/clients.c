/* server/http/clients.c: /v1/clients, which is `stats nodes clients` as JSON. */
#include <string.h>

#include "base/atomics.h"
#include "base/json.h"
#include "base/printable.h"
#include "proto/escape.h"
#include "server/core/server.h"
#include "server/http/exchange.h"
#include "server/http/impl.h"
#include "server/http/reply.h"
#include "server/http/stat_lines.h"
#include "server/settings/settings.h"

#define TEXT_MAX ESCAPED_MAX((size_t)STORE_KEY_MAX)

struct source {
	struct slice lines;
	bool shows_users;
};

/* Keys stay URI-encoded beside their readable form. Other texts have only that form. */
static void
put_statistic(struct json *j, struct slice name, struct slice value)
{
	static const char *const texts[] = {
	    "host", "protocol", "name", "user", "library", "library_version"};
	char text[PRINTABLE_KEY_MAX(TEXT_MAX)];
	uint64_t number;

	value.len = value.len < TEXT_MAX ? value.len : TEXT_MAX;
	if (slice_is(name, "key")) {
		json_put_string(j, "key", value);
		json_put_string(j, "key_text", printable_key(text, value));
		return;
	}
	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
		if (slice_is(name, texts[i])) {
			json_put_string(j, texts[i], printable_key(text, value));
			return;
		}
	}
	json_member(j, name, value, !number_parse_u64(value, &number));
}

/* Writes the next lines of S that begin with PREFIX as members. Without a prefix, these are the
 * lines that have no label. */
static void
put_members(struct json *j, struct source *s, const char *prefix)
{
	struct slice rest = s->lines;
	struct stat_line line;

	for (; stat_lines_next(&rest, &line); s->lines = rest) {
		if (slice_is(line.name, "node") || !slice_take_prefix(&line.name, prefix) ||
		    memchr(line.name.ptr, ':', line.name.len) != NULL)
			return;
		if (!s->shows_users && slice_is(line.name, "shows_users"))
			line.value = SLICE_LITERAL("0");
		if (s->shows_users || !slice_is(line.name, "user"))
			put_statistic(j, line.name, line.value);
	}
}

/* Writes the next lines of S, "<kind>:<rank>:<name>", as the array NAME. */
static void
put_list(struct json *j, struct source *s, const char *name, const char *kind)
{
	json_open(j, name, '[');
	for (unsigned rank = 1;; rank++) {
		char start[32];

		(void)snprintf(start, sizeof(start), "STAT %s:%u:", kind, rank);
		if (!slice_has_prefix(s->lines, start))
			break;
		json_open(j, NULL, '{');
		put_members(j, s, start + strlen("STAT "));
		json_close(j, '}');
	}
	json_close(j, ']');
}

static void
put_node(struct json *j, struct source *s, struct slice name)
{
	json_open(j, NULL, '{');
	json_put_string(j, "name", name);
	put_members(j, s, "");
	json_open(j, "others", '{');
	put_members(j, s, "others:");
	json_close(j, '}');
	put_list(j, s, "clients", "client");
	put_list(j, s, "keys", "key");
	put_list(j, s, "failed_logins", "login");
	json_close(j, '}');
}

static void
write_nodes(void *context, FILE *out)
{
	struct source *s = context;
	struct json j = {out, false};
	struct stat_line line;

	json_open(&j, NULL, '{');
	json_open(&j, "nodes", '[');
	if (!slice_has_prefix(s->lines, "STAT node ")) /* a standalone server */
		put_node(&j, s, SLICE_LITERAL(""));
	while (stat_lines_next(&s->lines, &line))
		if (slice_is(line.name, "node"))
			put_node(&j, s, line.value);
	json_close(&j, ']');
	json_close(&j, '}');
	(void)fputc('\n', out);
}

static void
send_nodes(struct evhttp_request *request, struct source source)
{
	struct shared_text *text =
	    slice_has_prefix(source.lines, "STAT ") ? shared_text_new(write_nodes, &source) : NULL;

	reply_shared(request, HTTP_OK, REPLY_JSON, text);
	shared_text_release(&text);
}

static void
send_with_users(
    struct http_site *site UNUSED, struct evhttp_request *request, struct evbuffer *answer)
{
	send_nodes(request, (struct source){stat_lines_text(answer), true});
}

static void
send_without_users(
    struct http_site *site UNUSED, struct evhttp_request *request, struct evbuffer *answer)
{
	send_nodes(request, (struct source){stat_lines_text(answer), false});
}

void
clients_answer(struct http_site *site, struct evhttp_request *request, const char *rest UNUSED)
{
	if (!site->clients_view.is_permitted)
		reply_error(request, REPLY_FORBIDDEN,
		    "permission denied: this user may not run CLIENT LIST");
	else if (!load_relaxed(&site->server->settings->dump_enabled))
		reply_error(request, REPLY_FORBIDDEN, "clients are hidden on this server (-X)");
	else
		exchange_ask(site, request, PROTOCOL_TEXT, SLICE_LITERAL("stats nodes clients\r\n"),
		    site->clients_view.shows_users ? send_with_users : send_without_users);
}
