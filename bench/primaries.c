/* bench/primaries.c: see primaries.h. */
#include "bench/primaries.h"

#include <fcntl.h>
#include <hiredis/hiredis.h>
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/host_port.h"

#define REQUEST    "*2\r\n$7\r\nCLUSTER\r\n$5\r\nSLOTS\r\n"
#define NO_PRIMARY UINT16_MAX

static bool
refuse(const char *why)
{
	fprintf(stderr, "ringbench: CLUSTER SLOTS: %s\n", why);
	return false;
}

/* Returns NULL if there is no valid reply in time. */
static redisReply *
ask(struct channel *link)
{
	redisReader *reader;
	void *reply = NULL;
	char bytes[16384];
	ssize_t n;

	if (fcntl(link->fd, F_SETFL, 0) != 0 ||
	    link_send(link, REQUEST, sizeof(REQUEST) - 1) != (ssize_t)sizeof(REQUEST) - 1)
		return NULL;
	reader = redisReaderCreate();
	ASSERT(reader != NULL);
	while (reply == NULL && (n = link_receive(link, bytes, sizeof(bytes))) > 0)
		if (redisReaderFeed(reader, bytes, (size_t)n) != REDIS_OK ||
		    redisReaderGetReply(reader, &reply) != REDIS_OK)
			break;
	redisReaderFree(reader);
	return reply;
}

static bool
is_array(const redisReply *r, size_t least)
{
	return r->type == REDIS_REPLY_ARRAY && r->elements >= least;
}

static bool
is_below(const redisReply *r, long long limit)
{
	return r->type == REDIS_REPLY_INTEGER && r->integer >= 0 && r->integer < limit;
}

/* Returns the index of NODE, which it adds if it is new, or NO_PRIMARY. A node without a host is
 * on SEED_HOST. */
static uint16_t
find_primary(struct primaries *p, const redisReply *node, const char *seed_host)
{
	struct primary one;
	const char *host;

	if (!is_array(node, 2) || !is_below(node->element[1], UINT16_MAX + 1))
		return NO_PRIMARY;
	host = node->element[0]->len > 0 ? node->element[0]->str : seed_host;
	one.port = (unsigned)node->element[1]->integer;
	if (!host_copy(one.host, sizeof(one.host), slice_of_string(host)))
		return NO_PRIMARY;
	for (unsigned i = 0; i < p->count; i++)
		if (p->all[i].port == one.port && strcmp(p->all[i].host, one.host) == 0)
			return (uint16_t)i;
	if (p->count == PRIMARIES_MAX)
		return NO_PRIMARY;
	p->all[p->count] = one;
	return (uint16_t)p->count++;
}

const char *
primaries_read(struct primaries *p, const redisReply *ranges, const char *seed_host)
{
	if (!is_array(ranges, 0))
		return ranges->type == REDIS_REPLY_ERROR ? ranges->str : "invalid reply";
	p->count = 0;
	for (unsigned slot = 0; slot < SLOT_COUNT; slot++)
		p->of_slot[slot] = NO_PRIMARY;
	for (size_t i = 0; i < ranges->elements; i++) {
		redisReply *const *range = ranges->element[i]->element;
		uint16_t primary;

		if (!is_array(ranges->element[i], 3) || !is_below(range[0], SLOT_COUNT) ||
		    !is_below(range[1], SLOT_COUNT))
			return "invalid range of slots";
		primary = find_primary(p, range[2], seed_host);
		for (long long slot = range[0]->integer; slot <= range[1]->integer; slot++)
			p->of_slot[slot] = primary;
	}
	for (unsigned slot = 0; slot < SLOT_COUNT; slot++)
		if (p->of_slot[slot] == NO_PRIMARY)
			return "a slot has no usable primary";
	return NULL;
}

bool
primaries_fetch(struct primaries *p, const struct address *seed)
{
	struct channel link;
	redisReply *reply;
	const char *why;
	bool ok;

	if (!link_open(&link, seed))
		return false;
	reply = ask(&link);
	channel_close(&link);
	if (reply == NULL)
		return refuse("no valid reply");
	why = primaries_read(p, reply, seed->host);
	ok = why == NULL || refuse(why);
	freeReplyObject(reply);
	return ok;
}
