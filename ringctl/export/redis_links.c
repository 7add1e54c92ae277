/* ringctl/export/redis_links.c: see redis_links.h. Hosted services may refuse INFO, so nothing that
 * protects data depends on it. */
#include "ringctl/export/redis_links.h"

#include <stdio.h>

#include "base/host_port.h"
#include "base/number.h"
#include "ringctl/fleet.h"
#include "ringctl/progress.h"

#define PAUSE_MS 50u

/* ---------------------------------------------------------------- connections */

static const redisReply *
answered(struct redis_link *link, const redisReply *reply)
{
	if (reply == NULL)
		live_refuse(&link->upstream);
	return reply;
}

#define ASK(link, ...) answered((link), REDIS_ASK(&(link)->upstream, __VA_ARGS__))

_Noreturn static void
refuse_reply(struct redis_link *link, const char *command, const redisReply *reply)
{
	(void)redis_reject(&link->upstream, command, reply);
	live_refuse(&link->upstream);
}

static uint64_t
info_number(const redisReply *info, const char *name)
{
	uint64_t number;

	return number_parse_u64(redis_info(info, name), &number) ? number : 0;
}

/* Ringcache reads the encodings of all releases, and has the commands of Valkey 9. */
static struct release
release_of(const struct redis_link *link, const redisReply *info)
{
	const unsigned valkey =
	    link->is_ringcache ? RELEASE(9, 0) : release_number(redis_info(info, "valkey_version"));

	return (struct release){
	    valkey != 0, valkey != 0 ? valkey : release_number(redis_info(info, "redis_version"))};
}

struct redis_link *
redis_links_find(struct redis_links *l, const struct url_server *server)
{
	struct redis_link **at = &l->first, *link;
	const redisReply *info = NULL;

	for (; *at != NULL; at = &(*at)->next)
		if (strcmp((*at)->server.name, server->name) == 0)
			return *at;
	*at = link = allocated(calloc(1, sizeof(*link)));
	link->server = *server;
	link->server.database = 0;
	if (!redis_open(&link->upstream, &l->x->settings, &link->server) ||
	    (info = REDIS_ASK(&link->upstream, "INFO")) == NULL)
		(l->x->exported > 0 ? live_give_up : live_refuse)(&link->upstream);
	(void)host_copy(link->run_id, sizeof(link->run_id), redis_info(info, "run_id"));
	link->evicted = info_number(info, "evicted_keys");
	link->is_ringcache = slice_is(redis_info(info, "server_name"), "ringcache");
	if (l->x->release.number == 0)
		l->x->release = release_of(link, info);
	return link;
}

void
redis_links_reopen(struct redis_links *l, struct redis_link *link)
{
	struct upstream *s = &link->upstream;
	const redisReply *info;

	if (!s->closed || link->run_id[0] == '\0')
		live_give_up(s);
	redis_close(s);
	link->database = 0;
	if (!redis_open(s, &l->x->settings, &link->server) || (info = REDIS_ASK(s, "INFO")) == NULL)
		live_give_up(s);
	if (!slice_is(redis_info(info, "run_id"), link->run_id)) {
		(void)upstream_fail(s, STATUS_NO_SERVER, "the server has restarted");
		live_give_up(s);
	}
}

struct redis_link *
redis_links_owner(const struct redis_links *l, struct slice key)
{
	return l->is_cluster ? l->owner[slot_of_key(key)] : l->first;
}

/* Returns false if the server has no such database. */
static bool
select_database(struct redis_link *link, unsigned database)
{
	char text[16];

	(void)snprintf(text, sizeof(text), "%u", database);
	if (link->database != database && ASK(link, "SELECT", text)->type != REDIS_REPLY_STATUS)
		return false;
	link->database = database;
	return true;
}

/* ---------------------------------------------------------------- before the keys */

/* The servers of a URL are tried in turn. They must be nodes of one cluster. */
static void
connect_primaries(struct redis_links *l)
{
	struct redis_cluster *cluster = allocated(calloc(1, sizeof(*cluster)));
	struct url url = l->x->settings.url;
	struct url_server seed = {0};
	struct upstream s;
	unsigned tried = 0;

	for (bool ok = false; !ok && url_next_server(&url, &seed); tried++) {
		seed.database = 0;
		ok = redis_open(&s, &l->x->settings, &seed) && redis_cluster_read(cluster, &s);
		if (!ok && url.servers.len == 0)
			live_refuse(&s);
		redis_close(&s);
	}
	l->is_cluster = cluster->count > 0;
	if (!l->is_cluster && (tried > 1 || url.servers.len > 0))
		die(STATUS_USAGE, "%s is not part of a Redis Cluster, so name only one server",
		    seed.name);
	if (!l->is_cluster)
		(void)redis_links_find(l, &seed);
	for (unsigned slot = 0; l->is_cluster && slot < SLOT_COUNT; slot++) {
		if (cluster->owner[slot] == REDIS_NO_OWNER)
			die(STATUS_REFUSED,
			    "the Redis Cluster has no node for slot %u; nothing was exported",
			    slot);
		l->owner[slot] = redis_links_find(l, &cluster->nodes[cluster->owner[slot]]);
	}
	redis_cluster_fini(cluster);
	free(cluster);
}

/* A follower would apply the export, and its flush, to the cluster that it is importing into. */
static void
check_primary(struct redis_link *link)
{
	const redisReply *reply = ASK(link, "ROLE");

	if (redis_is_array(reply, 1) && slice_is(redis_text(reply->element[0]), "slave"))
		die(STATUS_REFUSED, "%s is a replica; export to its primary", link->server.name);
	reply = ASK(link, "CLIENT", "LIST", "TYPE", "replica");
	if (reply->type == REDIS_REPLY_STRING &&
	    strstr(reply->str, " name=ringctl-follow ") != NULL)
		die(STATUS_REFUSED,
		    "ringctl import --follow still reads from %s, and would copy the export back; stop "
		    "it first. Nothing was exported",
		    link->server.name);
}

/* A server that gives its run_id and is no Ringcache needs no probe. */
static void
check_other(struct redis_links *l)
{
	char key[LIVE_PROBE_MAX];
	struct redis_link *link;
	const redisReply *reply;
	bool is_itself;

	if (l->x->o->dry_run || (!l->first->is_ringcache && l->first->run_id[0] != '\0'))
		return;
	live_name_probe(key);
	link = redis_links_owner(l, slice_of_string(key));
	if ((reply = ASK(link, "SET", key, "", "EX", "60"))->type != REDIS_REPLY_STATUS)
		refuse_reply(link, "SET of a probe key", reply);
	is_itself = live_sees_probe(l->x, key);
	(void)ASK(link, "DEL", key);
	if (is_itself)
		live_refuse_itself(&link->upstream);
}

/* Selects database number I of those that the export writes to. False after the last. */
static bool
select_written(struct redis_links *l, struct redis_link *link, unsigned i)
{
	if (!l->x->has_database)
		return i < l->databases && select_database(link, i);
	if (i == 0 && !select_database(link, l->x->target_database))
		refuse_reply(link, "SELECT", link->upstream.reply);
	return i == 0;
}

/* Also finds out how many databases there are. */
static uint64_t
count_keys(struct redis_links *l, struct redis_link *link)
{
	uint64_t keys = 0;
	unsigned i;

	for (i = 0; select_written(l, link, i); i++) {
		const redisReply *reply = ASK(link, "DBSIZE");

		if (reply->type == REDIS_REPLY_INTEGER)
			keys += (uint64_t)reply->integer;
		else if (l->x->existing == EXISTING_REFUSE)
			refuse_reply(
			    link, "DBSIZE, which only --existing makes unnecessary,", reply);
	}
	if (i < l->databases)
		l->ceiling = l->databases = i;
	return keys;
}

/* One SELECT of a high database rules out the rollback of a Ringcache cluster. */
static bool
spares_high_databases(struct redis_link *link)
{
	const redisReply *info;
	uint32_t db;

	if (!link->is_ringcache)
		return false;
	info = ASK(link, "INFO", "keyspace");
	for (struct slice lines = redis_text(info); lines.len > 0;) {
		struct slice line = slice_take_until(&lines, '\n');

		if (slice_take_prefix(&line, "db") &&
		    number_parse_u32(slice_take_until(&line, ':'), &db) && key_db_is_high(db))
			return false;
	}
	return info->type == REDIS_REPLY_STRING;
}

/* It asks on a connection of its own, because the links may have commands under way. */
static bool
probe_database(struct redis_links *l, unsigned database)
{
	struct redis_link probe = {.server = l->first->server};
	uint32_t count;
	bool exists;

	if (!redis_open(&probe.upstream, &l->x->settings, &probe.server))
		live_give_up(&probe.upstream);
	if (l->x->o->dry_run) {
		const redisReply *reply = ASK(&probe, "CONFIG", "GET", "databases");

		exists = !number_parse_u32(redis_text(redis_lookup(reply, "databases")), &count) ||
		    database < count;
	} else {
		const redisReply *reply;
		char text[16];

		(void)snprintf(text, sizeof(text), "%u", database);
		if ((reply = REDIS_ASK(&probe.upstream, "SELECT", text)) == NULL)
			live_give_up(&probe.upstream);
		exists = reply->type == REDIS_REPLY_STATUS;
	}
	redis_close(&probe.upstream);
	return exists;
}

bool
redis_links_admit(struct redis_links *l, unsigned database)
{
	if (database < l->databases)
		return true;
	if (!l->has_noted_hidden && !fleet_has_database(l->x->o, database)) {
		l->has_noted_hidden = true;
		progress_note(
		    "%s has keys in database %u, beyond its own --databases. They are skipped even if the target has that database; to export them, " MORE_DATABASES,
		    l->x->o->server, database);
	}
	if (database >= l->ceiling)
		return false;
	if (probe_database(l, database))
		l->databases = database + 1;
	else
		l->ceiling = database;
	return database < l->databases;
}

void
redis_links_init(struct redis_links *l, struct exporter *x)
{
	uint64_t keys = 0;

	l->x = x;
	l->ceiling = l->databases = fleet_databases(x->o);
	connect_primaries(l);
	if (x->release.number == 0) {
		x->release.number = RELEASE(5, 0);
		progress_note(
		    "%s does not report its release, so the export assumes Redis 5; --release "
		    "names a later one",
		    l->first->server.name);
	} else if (x->release.number < RELEASE(5, 0)) {
		die(STATUS_REFUSED, "%s is older than Redis 5", l->first->server.name);
	}
	for (struct redis_link *link = l->first; link != NULL; link = link->next)
		check_primary(link);
	check_other(l);
	if (l->databases > KEY_LOW_DATABASES && spares_high_databases(l->first))
		l->databases = KEY_LOW_DATABASES;
	for (struct redis_link *link = l->first; link != NULL; link = link->next)
		keys += count_keys(l, link);
	live_check_existing(x, keys);
}

/* Until then, the old keys would leave no room for the new ones. */
static void
await_free_memory(const struct redis_links *l, struct redis_link *link)
{
	const uint64_t deadline = monotonic_ms() + 1000 * (uint64_t)l->x->o->wait;
	const redisReply *info;

	while ((info = REDIS_ASK(&link->upstream, "INFO", "memory")) != NULL &&
	    info_number(info, "lazyfree_pending_objects") > 0 && monotonic_ms() < deadline)
		rest(PAUSE_MS);
	if (info == NULL)
		live_give_up(&link->upstream);
}

void
redis_links_flush(struct redis_links *l)
{
	for (struct redis_link *link = l->first; link != NULL; link = link->next) {
		for (unsigned i = 0; select_written(l, link, i); i++) {
			const redisReply *reply = ASK(link, "FLUSHDB", "ASYNC");

			if (reply->type != REDIS_REPLY_STATUS)
				refuse_reply(link, "FLUSHDB", reply);
		}
	}
	for (struct redis_link *link = l->first; link != NULL; link = link->next)
		await_free_memory(l, link);
}

/* ---------------------------------------------------------------- after the keys */

void
redis_links_fini(struct redis_links *l)
{
	while (l->first != NULL) {
		struct redis_link *link = l->first;
		const redisReply *info;
		uint64_t evicted;

		if ((info = REDIS_ASK(&link->upstream, "INFO")) == NULL) {
			redis_links_reopen(l, link);
			info = link->upstream.reply;
		}
		evicted = info_number(info, "evicted_keys");
		l->x->evicted += evicted > link->evicted ? evicted - link->evicted : 0;
		l->first = link->next;
		redis_close(&link->upstream);
		free(link);
	}
}
