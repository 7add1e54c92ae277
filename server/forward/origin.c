/* server/forward/origin.c: see origin.h. */
#include "server/forward/origin.h"

#include <endian.h>
#include <string.h>

#include "server/core/logins.h"
#include "server/core/protocol.h"
#include "server/link/link.h"

#define HAS_DIALECT 128u
#define HAS_TOKEN   64u
#define HAS_BANK    32u
#define TOKEN_SIZE  4u

size_t
origin_write(const struct conn *c, char bytes[ORIGIN_MAX])
{
	const struct user *user = c->worker->users != NULL ? conn_user(c) : NULL;
	const struct slice name = c->worker->users != NULL ? conn_user_name(c) : SLICE_LITERAL("");

	if (likely(name.len == 0 && origin_protocol(c) <= FORWARD_FLAG_PROTOCOL))
		return 0;
	ASSERT(name.len <= USER_TEXT_MAX);
	bytes[0] = (char)origin_protocol(c);
	bytes[1] = (char)(user != NULL ? user->groups : USER_ALL);
	bytes[2] = (char)name.len;
	bytes_copy(bytes + ORIGIN_HEAD, name.ptr, name.len);
	if (c->session == NULL || c->dialect == 0)
		return ORIGIN_HEAD + name.len;
	if (unlikely(c->dialect > UINT8_MAX)) {
		bytes[0] = (char)(origin_protocol(c) | HAS_DIALECT | HAS_BANK);
		bytes[ORIGIN_HEAD + name.len] = (char)(c->dialect >> 8);
		bytes[ORIGIN_HEAD + name.len + 1] = (char)c->dialect;
		return ORIGIN_HEAD + name.len + 2;
	}
	bytes[0] = (char)(origin_protocol(c) | HAS_DIALECT);
	bytes[ORIGIN_HEAD + name.len] = (char)c->dialect;
	return ORIGIN_HEAD + name.len + 1;
}

size_t
origin_add_token(const struct conn *c, char bytes[ORIGIN_MAX], size_t len)
{
	const char nobody[ORIGIN_HEAD] = {(char)origin_protocol(c), (char)USER_ALL, 0};

	if (len == 0) {
		memcpy(bytes, nobody, sizeof(nobody));
		len = sizeof(nobody);
	}
	memcpy(bytes + len + TOKEN_SIZE - 2, bytes + len - 2, 2); /* the dialect, if there is one */
	bytes[0] = (char)((uint8_t)bytes[0] | HAS_TOKEN);
	return len + TOKEN_SIZE;
}

void
origin_set_token(char *bytes, uint32_t token)
{
	ASSERT((uint8_t)bytes[0] & HAS_TOKEN);
	token = htole32(token);
	memcpy(bytes + ORIGIN_HEAD + (uint8_t)bytes[2], &token, TOKEN_SIZE);
}

uint16_t
origin_dialect(const char *bytes, size_t len)
{
	const unsigned char *p = (const unsigned char *)bytes;

	if (len == 0 || !(p[0] & HAS_DIALECT))
		return 0;
	if (unlikely(p[0] & HAS_BANK))
		return (uint16_t)(p[len - 2] << 8 | p[len - 1]);
	return p[len - 1];
}

bool
origin_is_known(const struct conn *c, const struct link *l)
{
	return likely(origin_protocol(c) <= FORWARD_FLAG_PROTOCOL) ||
	    link_version(l) >= protocol_of(c)->frame_version;
}

uint8_t
origin_flags(const struct conn *c, const struct link *l, size_t len, struct slice *body)
{
	if (unlikely(len > 0) && link_version(l) >= FRAME_VERSION_ORIGIN)
		return FORWARD_FLAG_ORIGIN;
	slice_advance(body, len);
	return (uint8_t)origin_protocol(c);
}

bool
origin_read_whole(struct slice *body, struct origin *origin)
{
	const unsigned char *p = (const unsigned char *)body->ptr;
	unsigned protocol;
	size_t len;

	origin->token = 0;
	if (body->len < ORIGIN_HEAD)
		return false;
	len = ORIGIN_HEAD + p[2] + (p[0] & HAS_DIALECT ? 1u : 0u);
	protocol = p[0] & ~HAS_DIALECT;
	if (unlikely(protocol & HAS_BANK) && (p[0] & HAS_DIALECT)) {
		protocol &= ~HAS_BANK;
		len++;
	}
	if (unlikely(protocol & HAS_TOKEN) && body->len >= len + TOKEN_SIZE) {
		memcpy(&origin->token, p + ORIGIN_HEAD + p[2], TOKEN_SIZE);
		origin->token = le32toh(origin->token);
		protocol &= ~HAS_TOKEN;
		len += TOKEN_SIZE;
	}
	if (body->len < len || protocol >= PROTOCOLS - PROTOCOL_FIRST)
		return false;
	origin->protocol = (enum protocol)(PROTOCOL_FIRST + protocol);
	origin->dialect = origin_dialect(body->ptr, len);
	origin->user =
	    (struct user){.name = {body->ptr + ORIGIN_HEAD, p[2]}, .groups = p[1] & USER_ALL};
	slice_advance(body, len);
	return origin->dialect < CONN_DIALECTS;
}
