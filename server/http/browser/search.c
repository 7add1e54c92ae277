/* server/http/browser/search.c: /v1/keys. A few SCANs find the keys, and one more step describes them. */
#include "base/atomics.h"
#include "base/number.h"
#include "proto/resp/table.h"
#include "server/core/server.h"
#include "server/http/browser/browser.h"
#include "server/http/browser/dialogue.h"
#include "server/http/browser/render.h"
#include "server/http/reply.h"
#include "server/resp/item.h"
#include "server/settings/settings.h"

/* A fraction of a page, because each key may have 64 KiB. */
#define SCAN_COUNT      25
#define SCAN_COUNT_TEXT "25"

static void
describe(struct dialogue *d, struct slice key)
{
	struct excerpt_part type = dialogue_take_tried(d);
	const struct excerpt_part ttl = dialogue_take_tried(d);
	const struct excerpt_part memory = dialogue_take_tried(d);

	/* The key was removed after the scan. */
	if (slice_is(type.text, "none") || slice_is(ttl.text, "-2"))
		return;
	json_open(&d->json, NULL, '{');
	render_key(&d->json, key);
	if (type.type == '+')
		json_put_string(&d->json, "type", slice_take_until(&type.text, ' '));
	else
		json_put_null(&d->json, "type");
	render_integer(&d->json, "ttl_ms", ttl);
	render_integer(&d->json, "bytes", memory);
	json_close(&d->json, '}');
}

static void
on_described(struct dialogue *d)
{
	struct slice keys = buffer_bytes(&d->keys), key;

	json_open(&d->json, "keys", '[');
	while (slice_take_counted(&keys, &key))
		describe(d, key);
	json_close(&d->json, ']');
	dialogue_finish(d);
}

static void
ask_descriptions(struct dialogue *d)
{
	struct slice keys = buffer_bytes(&d->keys), key;

	while (slice_take_counted(&keys, &key)) {
		dialogue_try(d, OP_RESP_TYPE, key);
		dialogue_try(d, OP_RESP_PTTL, key);
		dialogue_try(d, OP_RESP_MEMORY_USAGE, key);
	}
	dialogue_send(d, on_described);
}

static dialogue_step on_scanned;

static void
scan(struct dialogue *d, struct slice cursor)
{
	const struct slice type = d->query.values[QUERY_TYPE];
	const struct slice arguments[] = {cursor, SLICE_LITERAL("MATCH"),
	    query_value_or(&d->query, QUERY_MATCH, "*"), SLICE_LITERAL("COUNT"),
	    SLICE_LITERAL(SCAN_COUNT_TEXT), SLICE_LITERAL("TYPE"), type};

	dialogue_ask(d, "SCAN", arguments, type.len > 0 ? 7 : 5);
	dialogue_send(d, on_scanned);
}

/* A SCAN that returns fewer keys than its COUNT has reached its own limit of work. */
static void
on_scanned(struct dialogue *d)
{
	const struct excerpt_part reply = excerpt_take(&d->replies);
	const struct slice cursor = excerpt_take(&d->replies).text;
	const int64_t count = excerpt_take(&d->replies).number;
	const bool is_complete = slice_is(cursor, "0");

	if (reply.type == '-') {
		dialogue_pass_error(d, reply.text);
		return;
	}
	for (int64_t i = 0; i < count; i++, d->rows++)
		buffer_append_counted(&d->keys, excerpt_take(&d->replies).text);
	if (!is_complete && count >= SCAN_COUNT && !dialogue_page_is_full(d)) {
		scan(d, cursor);
		return;
	}
	json_put_number(&d->json, "databases", settings_databases(d->site->server->settings));
	if (is_complete)
		json_put_null(&d->json, "cursor");
	else
		json_put_string(&d->json, "cursor", cursor);
	ask_descriptions(d);
}

static bool
is_type(struct slice name)
{
	for (unsigned type = 0; type < STORE_TYPES; type++)
		if (resp_word_is(name, item_type_name(type)))
			return true;
	return false;
}

static void
begin_search(struct dialogue *d)
{
	const struct slice cursor = query_value_or(&d->query, QUERY_CURSOR, "0");
	uint64_t number;

	if (!number_parse_u64(cursor, &number))
		dialogue_refuse(d, HTTP_BADREQUEST, "cursor must be that of the previous page");
	else if (!is_type(query_value_or(&d->query, QUERY_TYPE, "string")))
		dialogue_refuse(
		    d, HTTP_BADREQUEST, "type must be string, hash, list, set, zset or stream");
	else if (!load_relaxed(&d->site->server->settings->dump_enabled))
		dialogue_refuse(d, REPLY_FORBIDDEN, "key names are hidden on this server (-X)");
	else
		scan(d, cursor);
}

void
browser_search(struct http_site *site, struct evhttp_request *request, const char *rest UNUSED)
{
	dialogue_begin(site, request,
	    1u << QUERY_DB | 1u << QUERY_CURSOR | 1u << QUERY_MATCH | 1u << QUERY_TYPE,
	    sizeof(struct dialogue), begin_search);
}
