/* server/http/usage.c: /v1/memory and /v1/commands. A worker asks all nodes, and this thread merges
 * their answers. */
#include <stdlib.h>
#include <string.h>

#include "base/atomics.h"
#include "cluster/usage/usage.h"
#include "server/core/server.h"
#include "server/http/exchange.h"
#include "server/http/impl.h"
#include "server/http/reply.h"
#include "server/settings/settings.h"

struct source {
	struct slice answers;
	size_t prefix_len;
	char prefix[USAGE_PREFIX_MAX];
	bool is_for_memory, shows_names, is_written;
};

/* Takes the prefix from REQUEST's query, which is empty or "prefix=...". False if it is invalid. */
static bool
take_prefix(struct evhttp_request *request, struct source *source)
{
	const char *query = evhttp_uri_get_query(evhttp_request_get_evhttp_uri(request));
	struct slice value = slice_of_string(query != NULL ? query : "");
	char *decoded;
	bool fits;

	if (value.len > 0 &&
	    (!slice_take_prefix(&value, "prefix=") || strchr(value.ptr, '&') != NULL))
		return false;
	decoded = evhttp_uridecode(value.ptr, 1, &source->prefix_len);
	fits = decoded != NULL && source->prefix_len <= sizeof(source->prefix);
	if (fits)
		memcpy(source->prefix, decoded, source->prefix_len);
	free(decoded);
	return fits;
}

static void
write_source(void *context, FILE *out)
{
	struct source *s = context;

	s->is_written = s->is_for_memory ? usage_write_memory(out, s->answers,
					       slice_of(s->prefix, s->prefix_len), s->shows_names)
					 : usage_write_commands(out, s->answers);
}

static void
send_merged(struct evhttp_request *request, struct evbuffer *answer, struct source source)
{
	const char *bytes = (const char *)evbuffer_pullup(answer, -1);
	struct shared_text *text = NULL;

	source.answers = slice_of(bytes, evbuffer_get_length(answer));
	if (bytes != NULL && slice_has_prefix(source.answers, "STAT ") &&
	    (!source.is_for_memory || take_prefix(request, &source)))
		text = shared_text_new(write_source, &source);
	reply_shared(request, HTTP_OK, REPLY_JSON, source.is_written ? text : NULL);
	shared_text_release(&text);
}

static void
send_with_names(
    struct http_site *site UNUSED, struct evhttp_request *request, struct evbuffer *answer)
{
	send_merged(request, answer, (struct source){.is_for_memory = true, .shows_names = true});
}

static void
send_without_names(
    struct http_site *site UNUSED, struct evhttp_request *request, struct evbuffer *answer)
{
	send_merged(request, answer, (struct source){.is_for_memory = true});
}

static void
send_commands(
    struct http_site *site UNUSED, struct evhttp_request *request, struct evbuffer *answer)
{
	send_merged(request, answer, (struct source){.is_for_memory = false});
}

static void
ask(struct http_site *site, struct evhttp_request *request, const char *group, const char *argument,
    exchange_answer *answer)
{
	char question[USAGE_ARGUMENT_MAX + 32];

	(void)snprintf(question, sizeof(question), "stats nodes %s %s\r\n", group, argument);
	exchange_ask(site, request, PROTOCOL_TEXT, slice_of_string(question), answer);
}

void
usage_memory(struct http_site *site, struct evhttp_request *request, const char *rest)
{
	char argument[USAGE_ARGUMENT_MAX];
	struct source source = {0};
	enum key_listing listing;

	if (!take_prefix(request, &source)) {
		reply_error(request, HTTP_BADREQUEST,
		    "this route takes only ?prefix=PREFIX, URI-encoded and at most %u bytes long",
		    USAGE_PREFIX_MAX);
		return;
	}
	if (source.prefix_len > 0 && !access_allows(site, request, ACCESS_KEYS, rest))
		return;
	if (source.prefix_len > 0 && !load_relaxed(&site->server->settings->dump_enabled)) {
		reply_error(request, REPLY_FORBIDDEN, "key names are hidden on this server (-X)");
		return;
	}
	if ((listing = access_key_listing(site, request)) != KEYS_UNDECIDED)
		ask(site, request, "memory",
		    usage_argument(argument, slice_of(source.prefix, source.prefix_len)),
		    listing == KEYS_SHOWN ? send_with_names : send_without_names);
}

void
usage_commands(struct http_site *site, struct evhttp_request *request, const char *rest UNUSED)
{
	ask(site, request, "commands", "", send_commands);
}
