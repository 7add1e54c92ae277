/* server/forward/origin.c: see origin.h. */
#include "server/forward/origin.h"

#include "server/core/logins.h"
#include "server/core/protocol.h"
#include "server/link/link.h"

#define ORIGIN_HEAD 3u
#define HAS_DIALECT 128u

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
	bytes[0] = (char)(origin_protocol(c) | HAS_DIALECT);
	bytes[ORIGIN_HEAD + name.len] = (char)c->dialect;
	return ORIGIN_HEAD + name.len + 1;
}

uint8_t
origin_dialect(const char *bytes, size_t len)
{
	return len > 0 && ((uint8_t)bytes[0] & HAS_DIALECT) ? (uint8_t)bytes[len - 1] : 0;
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
origin_read(uint8_t flags, struct slice *body, struct origin *origin)
{
	const unsigned char *p = (const unsigned char *)body->ptr;
	size_t len;

	origin->dialect = 0;
	origin->protocol = (enum protocol)(PROTOCOL_FIRST + (flags & FORWARD_FLAG_PROTOCOL));
	origin->user.name.len = 0;
	if (likely(!(flags & FORWARD_FLAG_ORIGIN)))
		return true;
	if (body->len < ORIGIN_HEAD)
		return false;
	len = ORIGIN_HEAD + p[2] + (p[0] & HAS_DIALECT ? 1u : 0u);
	if (body->len < len || (p[0] & ~HAS_DIALECT) >= PROTOCOLS - PROTOCOL_FIRST)
		return false;
	origin->protocol = (enum protocol)(PROTOCOL_FIRST + (p[0] & ~HAS_DIALECT));
	origin->dialect = origin_dialect(body->ptr, len);
	origin->user =
	    (struct user){.name = {body->ptr + ORIGIN_HEAD, p[2]}, .groups = p[1] & USER_ALL};
	slice_advance(body, len);
	return true;
}
