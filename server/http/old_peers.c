/* server/http/old_peers.c: see old_peers.h. */
#include "server/http/old_peers.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/number.h"
#include "proto/base64.h"
#include "proto/meta.h"

void
old_peer_ask(struct evbuffer *question, const struct rest_request *r, struct evbuffer *value)
{
	char encoded[BASE64_ENCODED_LEN(PROTO_KEY_MAX)];
	struct slice key = {r->key, r->key_len};

	if (r->tagged)
		key = slice_of(encoded, (size_t)(base64_encode(encoded, key) - encoded));
	(void)evbuffer_add_printf(
	    question, "%s %.*s", command_infos[r->op].name, (int)key.len, key.ptr);
	if (r->op == OP_REST_PUT)
		(void)evbuffer_add_printf(question, " %" PRIu32 " c F%" PRIu32 " T%" PRId32 " M%c",
		    r->size, r->flags, r->exptime, "SER"[r->condition]);
	if (r->reads_primary)
		(void)evbuffer_add_printf(question, " %s", META_PRIMARY);
	if (r->version > 0)
		(void)evbuffer_add_printf(question, " C%" PRIu64, r->version);
	(void)evbuffer_add_printf(
	    question, "%s%s\r\n", r->op == OP_REST_GET ? " v f c t" : "", r->tagged ? " b" : "");
	if (r->op == OP_REST_PUT && evbuffer_add_buffer_reference(question, value) == 0)
		(void)evbuffer_add(question, "\r\n", 2);
}

static enum rest_status
status_of(struct slice code)
{
	if (slice_is(code, "VA") || slice_is(code, "HD") || slice_is(code, "ME"))
		return REST_OK;
	if (slice_is(code, "EN") || slice_is(code, "NF"))
		return REST_NOT_FOUND;
	if (slice_is(code, "EX"))
		return REST_CHANGED;
	return slice_is(code, "NS") ? REST_NOT_STORED : REST_FAILED;
}

struct rest_reply
old_peer_reply(struct evbuffer *answer)
{
	char *line = evbuffer_readln(answer, NULL, EVBUFFER_EOL_CRLF_STRICT);
	struct slice rest = slice_of_string(line != NULL ? line : ""), word;
	struct rest_reply reply = {.ttl = REST_NO_TTL};

	(void)proto_token_next(&rest, &word);
	reply.status = status_of(word);
	if (reply.status == REST_FAILED && rest.len > 1 &&
	    evbuffer_add(answer, rest.ptr + 1, rest.len - 1) == 0)
		reply.size = (uint32_t)rest.len - 1;
	if (slice_is(rest, " object too large for cache"))
		reply.status = REST_TOO_LARGE;
	if (slice_is(word, "ME"))
		rest.len = 0;
	while (reply.status == REST_OK && proto_token_next(&rest, &word)) {
		const struct slice number = {word.ptr + 1, word.len - 1};

		if (word.ptr[0] == 'c')
			(void)number_parse_u64(number, &reply.version);
		else if (word.ptr[0] == 'f')
			(void)number_parse_u32(number, &reply.flags);
		else if (word.ptr[0] == 't')
			(void)number_parse_u32(number, &reply.ttl);
		else
			(void)number_parse_u32(word, &reply.size);
	}
	free(line);
	return reply;
}
