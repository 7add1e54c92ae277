/* ringctl/upstream/discover.c: finds the parts of a source; see crawl.h. */
#include "cluster/sharding.h"
#include "ringctl/fleet.h"
#include "ringctl/upstream/crawl.h"
#include "ringctl/upstream/redis_client.h"
#include "ringctl/upstream/slots.h"

#define PARTS_MAX 1024u

/* A server of the URL, and its cluster if it has one. */
struct seed {
	struct crawl *crawl;
	struct url_server server;
	struct redis_cluster cluster;
};

_Noreturn static void
refuse(const struct crawl *c, struct fetcher *f)
{
	f->patience_ms = 0;
	f->failures = 1;
	(void)fetcher_recover(f, false);
	die(f->status, "%s. %s", f->error, c->outcome);
}

static struct upstream *
connect_to(struct fetcher *f, struct crawl *c, const struct url_server *server)
{
	struct upstream *s;

	fetcher_init(f, &c->origin, server, NULL);
	if ((s = fetcher_connect(f)) == NULL)
		refuse(c, f);
	return s;
}

static bool
is_part_of(const struct crawl_part *part, const struct seed *seed)
{
	for (unsigned i = 0; i < seed->cluster.count; i++)
		if (strcmp(part->server.name, seed->cluster.nodes[i].name) == 0)
			return true;
	return strcmp(part->server.name, seed->server.name) == 0;
}

static void
add_part(void *context, uint32_t database)
{
	const struct seed *seed = context;
	struct crawl *c = seed->crawl;
	struct crawl_part part = {.server = seed->server};

	for (unsigned i = 0; i < c->count; i++)
		if (c->parts[i].server.database == database && is_part_of(&c->parts[i], seed))
			return;
	if (c->count == PARTS_MAX)
		die(STATUS_USAGE, "the source has more than %u servers", PARTS_MAX);
	if (!c->o->has_redis_db && !fleet_has_database(c->o, database))
		die(STATUS_REFUSED,
		    "%s: database %u is above %u, the highest that the target has. %s; " MORE_DATABASES
		    ", or specify each "
		    "database on its own, and use --redis-db for this one",
		    seed->server.name, database, fleet_databases(c->o) - 1, c->outcome);
	if (seed->cluster.count > 0) {
		part.server = seed->cluster.nodes[0];
		part.slots = slots_new(&seed->cluster, database);
	}
	part.server.database = database;
	c->parts[c->count++] = part;
}

static void
add_databases(struct seed *seed, const struct url_server *server)
{
	struct crawl *c = seed->crawl;
	struct fetcher f;

	if (!c->origin.type->databases(connect_to(&f, c, server), add_part, seed))
		refuse(c, &f);
	fetcher_fini(&f);
}

/* The nodes of Valkey's cluster can have keys in several databases. */
static void
add_seed(struct seed *seed)
{
	struct crawl *c = seed->crawl;
	const struct url *url = &c->origin.settings->url;
	struct fetcher f;

	if (url->protocol == URL_REDIS) {
		struct upstream *s = connect_to(&f, c, &seed->server);

		if (!redis_cluster_read(&seed->cluster, s) ||
		    (seed->cluster.count == 0 && !redis_warn_of_replica(s)))
			refuse(c, &f);
		fetcher_fini(&f);
	}
	add_part(seed, url->database);
	if (url->has_database || c->origin.type->databases == NULL)
		return;
	if (seed->cluster.count == 0)
		add_databases(seed, &seed->server);
	for (unsigned i = 0; i < seed->cluster.primaries; i++)
		add_databases(seed, &seed->cluster.nodes[i]);
}

static void
measure(struct crawl *c, const struct crawl_part *part)
{
	const struct redis_cluster *cluster =
	    part->slots != NULL ? slots_cluster(part->slots) : NULL;

	for (unsigned i = 0; i < (cluster != NULL ? cluster->primaries : 1); i++) {
		struct fetcher f;

		(void)connect_to(&f, c, cluster != NULL ? &cluster->nodes[i] : &part->server);
		c->keys += f.survey.keys;
		c->bytes[part->server.database < KEY_DATABASES ? part->server.database : 0] +=
		    f.survey.bytes;
		fetcher_fini(&f);
	}
}

/* The servers of a Redis Cluster have the same libraries. */
static void
read_libraries(struct crawl *c)
{
	struct fetcher f;

	if (!c->origin.type->libraries(connect_to(&f, c, &c->parts[0].server), &c->libraries))
		refuse(c, &f);
	fetcher_fini(&f);
}

static struct sharding *
make_sharding(const struct crawl *c, const char *hash)
{
	char error[SHARDING_ERROR_MAX];
	struct sharding *sharding;
	struct buffer list = {0};

	for (unsigned i = 0; i < c->count; i++) {
		buffer_put(&list, c->parts[i].server.name, strlen(c->parts[i].server.name));
		buffer_put(&list, i + 1 < c->count ? "," : "", 1);
	}
	if ((sharding = sharding_new(list.data, hash, error)) == NULL)
		die(STATUS_USAGE, "--source-hash: %s", error);
	buffer_fini(&list);
	return sharding;
}

void
crawl_init(struct crawl *c, const struct options *o, const struct upstream_settings *settings,
    const char *outcome)
{
	struct seed seed = {.crawl = c};
	struct url url = settings->url;

	*c = (struct crawl){
	    .o = o, .outcome = outcome, .parts = allocated(calloc(PARTS_MAX, sizeof(*c->parts)))};
	origin_init(&c->origin, settings);
	while (url_next_server(&url, &seed.server)) {
		seed.server.database = url.database;
		add_seed(&seed);
	}
	redis_cluster_fini(&seed.cluster);
	if (o->import.hash != NULL)
		c->sharding = make_sharding(c, o->import.hash);
	for (unsigned i = 0; i < c->count; i++)
		measure(c, &c->parts[i]);
	if (c->origin.type->libraries != NULL)
		read_libraries(c);
}

void
crawl_fini(struct crawl *c)
{
	for (unsigned i = 0; i < c->count; i++)
		if (c->parts[i].slots != NULL)
			slots_free(&c->parts[i].slots);
	if (c->sharding != NULL)
		sharding_free(&c->sharding);
	free(c->parts);
	buffer_fini(&c->libraries.payload);
	origin_fini(&c->origin);
}

void
crawl_fetcher_init(struct fetcher *f, struct crawl *c, const struct crawl_part *part)
{
	fetcher_init(
	    f, &c->origin, &part->server, part->slots != NULL ? slots_cluster(part->slots) : NULL);
}

bool
crawl_places(const struct crawl *c, const struct crawl_part *part, struct slice key)
{
	return c->sharding == NULL || &c->parts[sharding_server(c->sharding, key)] == part;
}
