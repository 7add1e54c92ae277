/* proto/rest.c: see rest.h. */
#include "proto/rest.h"

#include <assert.h>
#include <endian.h>
#include <string.h>

#include "proto/meta.h"

enum { OPTION_TAGGED = 1, OPTION_PRIMARY = 2 };

struct request_head {
	uint8_t row, condition, key_len, options;
	uint32_t size, flags, exptime;
	uint64_t version;
};

static_assert(sizeof(struct request_head) == REST_HEAD && sizeof(struct rest_reply) == REST_HEAD,
    "the structures have no padding");

char *
rest_write_request(char *p, const struct rest_request *r)
{
	const struct request_head head = {(uint8_t)(r->op - OP_REST_GET), (uint8_t)r->condition,
	    r->key_len,
	    (uint8_t)((r->tagged ? OPTION_TAGGED : 0) | (r->reads_primary ? OPTION_PRIMARY : 0)),
	    htole32(r->size), htole32(r->flags), htole32((uint32_t)r->exptime),
	    htole64(r->version)};

	memcpy(p, &head, REST_HEAD);
	memcpy(p + REST_HEAD, r->key, r->key_len);
	return p + REST_HEAD + r->key_len;
}

static void
take_head(const struct request_head *head, struct command *command)
{
	struct meta_request *meta = &command->meta;

	command->op = (uint16_t)(OP_REST_GET + head->row);
	command->noreply = false;
	command->size = command->op == OP_REST_PUT ? le32toh(head->size) : 0;
	command->client_flags = le32toh(head->flags);
	command->exptime = (int32_t)le32toh(head->exptime);
	meta->tokens = SLICE_LITERAL("");
	meta->mode = "SER"[head->condition];
	meta->compare_cas = le64toh(head->version);
	meta->flags = (head->options & OPTION_TAGGED ? META_FLAG('b') : 0) |
	    (command->op == OP_REST_GET ? META_FLAG('v') : 0) |
	    (meta->compare_cas != 0 ? META_FLAG('C') : 0);
	if (head->options & OPTION_PRIMARY) {
		meta->tokens = SLICE_LITERAL(META_PRIMARY);
		meta->flags |= META_FLAG('P');
	}
}

static unsigned
key_max_of(const struct request_head *head)
{
	return head->row == OP_REST_FLUSH_PREFIX - OP_REST_GET ? PROTO_PREFIX_MAX : PROTO_KEY_MAX;
}

enum parse_result
rest_parse(struct slice window, const struct parse_limits *limits, struct command *command,
    struct parse_error *error)
{
	struct request_head head;

	if (window.len < REST_HEAD)
		return parse_need_more(command, REST_HEAD);
	memcpy(&head, window.ptr, REST_HEAD);
	command->used = REST_HEAD;
	if (head.row > OP_REST_FLUSH_PREFIX - OP_REST_GET || head.condition > REST_IF_PRESENT ||
	    head.key_len == 0 || head.key_len > key_max_of(&head)) {
		*error = (struct parse_error){.close = true};
		return PARSE_ERROR;
	}
	if (window.len < (command->used += head.key_len))
		return parse_need_more(command, command->used);
	take_head(&head, command);
	command->key = slice_of(window.ptr + REST_HEAD, head.key_len);
	if (command->op == OP_REST_PUT && command_is_too_large(command, limits)) {
		*error = (struct parse_error){
		    .swallow = command->size, .drop_key = true, .too_large = true};
		return PARSE_ERROR;
	}
	if (command->size > limits->inline_value_max)
		return PARSE_STREAM;
	command->value = slice_of(window.ptr + command->used, command->size);
	command->used += command->size;
	return window.len < command->used ? parse_need_more(command, command->used) : PARSE_COMMAND;
}

/* Converts between host order and little-endian, in either direction. */
static struct rest_reply
swapped(struct rest_reply r)
{
	return (struct rest_reply){htole32(r.status), htole32(r.size), htole32(r.flags),
	    htole32(r.ttl), htole64(r.version)};
}

char *
rest_write_reply(char *p, struct rest_reply reply)
{
	reply = swapped(reply);
	memcpy(p, &reply, REST_HEAD);
	return p + REST_HEAD;
}

struct rest_reply
rest_read_reply(const char *p)
{
	struct rest_reply reply;

	memcpy(&reply, p, REST_HEAD);
	return swapped(reply);
}
