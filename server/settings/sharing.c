/* server/settings/sharing.c: see sharing.h. */
#include "server/settings/sharing.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/assert.h"
#include "server/settings/settings.h"

static const struct {
	bool stops_source;
	const char *option, *reason;
} obstacles[] = {
#define OBSTACLE(symbol, stops_source, option, reason) {stops_source, option, reason},
    SHARING_OBSTACLES(OBSTACLE)
#undef OBSTACLE
};

__attribute__((format(printf, 3, 4))) static bool
refuse(char *error, const struct quota_pool *p, const char *format, ...)
{
	const int len = snprintf(error, QUOTA_ERROR_SIZE, "pool %s: ", p->name);
	va_list args;

	va_start(args, format);
	(void)vsnprintf(error + len, QUOTA_ERROR_SIZE - (size_t)len, format, args);
	va_end(args);
	return false;
}

/* ---------------------------------------------------------------- a node */

void
sharing_node_reload(struct sharing_node *node, const struct settings *s)
{
	struct slice list = slice_of_string(s->remote != NULL ? s->remote : "");
	size_t len = 0;

	memset(node->remotes, 0, sizeof(node->remotes));
	while (list.len > 0) {
		const struct slice name = remote_list_next_name(&list);

		len += (size_t)snprintf(node->remotes + len, sizeof(node->remotes) - len, "%.*s;",
		    (int)name.len, name.ptr);
		ASSERT(len < sizeof(node->remotes));
	}
}

void
sharing_node_init(struct sharing_node *node, const struct settings *s)
{
	const bool applies[SHARING_OBSTACLE_COUNT] = {
	    [SHARING_DURABLE] = s->durable,
	    [SHARING_WARM_FROM] = s->warm_from != NULL,
	    [SHARING_MINORITY] =
		s->minority == MINORITY_SERVE && (s->peers != NULL || s->join != NULL),
	    [SHARING_SASL] = s->sasl,
	    [SHARING_FAILOVER] =
		s->failover == FAILOVER_OFF && (s->peers != NULL || s->join != NULL),
	};

	*node = (struct sharing_node){.matters = !s->witness};
	for (unsigned i = 0; i < SHARING_OBSTACLE_COUNT; i++)
		node->obstacles |= (uint32_t)applies[i] << i;
	(void)snprintf(
	    node->region, sizeof(node->region), "%s", s->region != NULL ? s->region : "");
	sharing_node_reload(node, s);
}

static bool
has_remote(const struct sharing_node *node, const char *name)
{
	for (struct slice rest = slice_of_string(node->remotes); rest.len > 0;)
		if (slice_is(slice_take_until(&rest, ';'), name))
			return true;
	return false;
}

/* ---------------------------------------------------------------- one pool */

static bool
check_obstacles(uint32_t bits, const struct quota_pool *p, char *error)
{
	for (unsigned i = 0; i < SHARING_OBSTACLE_COUNT && p->share != QUOTA_SHARE_NONE; i++)
		if ((bits >> i & 1) && (obstacles[i].stops_source || p->follows > 0))
			return refuse(error, p, "%s and %s cannot be used together: %s",
			    obstacles[i].stops_source ? "share" : "follow", obstacles[i].option,
			    obstacles[i].reason);
	return true;
}

static bool
check_source(
    const struct sharing_node *node, const struct quota_pool *p, const char *name, char *error)
{
	if (strcmp(node->region, name) == 0)
		return refuse(error, p, "follow=%s is the server's own region (--region)", name);
	return has_remote(node, name) ||
	    refuse(error, p,
		"follow=%s requires the option \"remote %s servers=HOST:PORT ...\" on every node",
		name, name);
}

static bool
check_region(const struct sharing_node *node, const struct quota_pool *p, char *error)
{
	return p->share == QUOTA_SHARE_NONE || node->region[0] != '\0' ||
	    refuse(error, p, "share requires that every node was started with --region=NAME");
}

/* The result has no settings if TABLE, which may be NULL, lacks the pool P. */
static const struct quota_pool *
earlier(const struct quota_table *table, const struct quota_pool *p)
{
	static const struct quota_pool none;
	const struct quota_pool *was =
	    table != NULL ? quota_table_find(table, slice_of_string(p->name)) : NULL;

	return was != NULL ? was : &none;
}

static bool
grows(const struct quota_pool *was, const struct quota_pool *p)
{
	for (unsigned i = 0; i < p->follows; i++)
		if (!quota_pool_follows(was, p->follow[i]))
			return true;
	return p->share != QUOTA_SHARE_NONE && p->share != was->share;
}

/* ---------------------------------------------------------------- tables */

bool
sharing_is_safe(
    const struct sharing_node *node, const struct quota_table *table, char error[QUOTA_ERROR_SIZE])
{
	for (unsigned i = 0; i < table->count && node->matters; i++)
		if (!check_obstacles(node->obstacles, &table->pools[i], error))
			return false;
	return true;
}

bool
sharing_permits(const struct sharing_node *node, const struct quota_table *before,
    const struct quota_table *after, char error[QUOTA_ERROR_SIZE])
{
	for (unsigned i = 0; i < after->count && node->matters; i++) {
		const struct quota_pool *p = &after->pools[i], *was = earlier(before, p);

		if (!grows(was, p))
			continue;
		if (!check_obstacles(node->obstacles, p, error) || !check_region(node, p, error))
			return false;
		for (unsigned j = 0; j < p->follows; j++)
			if (!quota_pool_follows(was, p->follow[j]) &&
			    !check_source(node, p, p->follow[j], error))
				return false;
	}
	return true;
}

bool
sharing_may_become(const struct sharing_node *before, const struct sharing_node *after,
    const struct quota_table *table, char error[QUOTA_ERROR_SIZE])
{
	for (unsigned i = 0; i < table->count && after->matters; i++) {
		const struct quota_pool *p = &table->pools[i];

		if (!check_obstacles(after->obstacles & ~before->obstacles, p, error) ||
		    (check_region(before, p, error) && !check_region(after, p, error)))
			return false;
		for (unsigned j = 0; j < p->follows; j++)
			if (check_source(before, p, p->follow[j], error) &&
			    !check_source(after, p, p->follow[j], error))
				return false;
	}
	return true;
}

const struct quota_pool *
sharing_grows(const struct quota_table *before, const struct quota_table *after)
{
	for (const struct quota_pool *p = after->pools; p < after->pools + after->count; p++)
		if (grows(earlier(before, p), p))
			return p;
	return NULL;
}

bool
sharing_is_used(const struct quota_table *table)
{
	return sharing_grows(NULL, table) != NULL;
}
