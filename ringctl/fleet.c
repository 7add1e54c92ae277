/* ringctl/fleet.c: see fleet.h. */
#include "ringctl/fleet.h"

#include <pthread.h>
#include <stdio.h>
#include <string.h>

#define REFRESH_PAUSE 100u /* milliseconds */

/* Reads the topology of F->server, on the client port only: the peer port carries no bulk data. */
static bool
ask_server(struct fleet *f, const char **why)
{
	struct options client = *f->o;
	json_t *stats;

	client.secret = NULL;
	stats = client_cluster_at(&client, &f->server, &f->topology, why);
	json_decref(stats);
	if (stats == NULL)
		f->topology = NULL;
	return stats != NULL || *why == client_no_member;
}

bool
fleet_try(struct fleet *f, const struct options *o, const char **why)
{
	struct slice list = slice_of_string(o->server);

	*f = (struct fleet){.o = o};
	while (address_next(&list, &f->server)) {
		const struct slice host = f->server.host;

		(void)snprintf(f->name, sizeof(f->name), host.ptr[0] == '/' ? "%.*s" : "%.*s:%u",
		    (int)host.len, host.ptr, f->server.port);
		if (ask_server(f, why))
			return true;
	}
	return false;
}

void
fleet_init(struct fleet *f, const struct options *o)
{
	const char *why = "no server specified; use --server";

	if (fleet_try(f, o, &why))
		return;
	if (!client_needs_secret(why))
		client_give_up(o, why);
	if (client_is_refusal(why))
		die(STATUS_REFUSED,
		    "%s: authentication required; use --user=FILE with a NAME:PASSWORD line",
		    o->server);
	die(STATUS_NO_SERVER,
	    "%s: the server closed the connection without a reply. If it uses TLS, add --tls. This "
	    "command needs the text protocol, which -S and -B binary turn off",
	    o->server);
}

void
fleet_copy(struct fleet *to, const struct fleet *from)
{
	const struct topology *t = from->topology;

	*to = *from;
	if (t != NULL && topology_renew(&to->topology, t, topology_epoch(t)) != TOPOLOGY_OK)
		die(STATUS_USAGE, "out of memory");
}

void
fleet_fini(struct fleet *f)
{
	topology_free(&f->topology);
}

/* Returns the topology of the next node that answers as a member of the same cluster, or NULL. */
static struct topology *
ask_next(struct fleet *f)
{
	const struct slice cluster = topology_options(f->topology)->cluster;

	for (unsigned tried = 0; tried < fleet_count(f); tried++) {
		struct fleet other = {.o = f->o};
		const char *why;

		f->asked = (f->asked + 1) % fleet_count(f);
		other.server = fleet_address(f, f->asked);
		if (ask_server(&other, &why) && other.topology != NULL &&
		    slice_equal(topology_options(other.topology)->cluster, cluster))
			return other.topology;
		fleet_fini(&other);
	}
	return NULL;
}

bool
fleet_refresh(struct fleet *f)
{
	struct topology *t;

	rest(REFRESH_PAUSE);
	if (f->topology == NULL || (t = ask_next(f)) == NULL)
		return false;
	if (topology_epoch(t) < topology_epoch(f->topology) ||
	    slice_equal(topology_encode(t), topology_encode(f->topology))) {
		topology_free(&t);
		return false;
	}
	topology_free(&f->topology);
	f->topology = t;
	return true;
}

unsigned
fleet_count(const struct fleet *f)
{
	return f->topology != NULL ? (unsigned)topology_count(f->topology) : 1;
}

struct address
fleet_address(const struct fleet *f, unsigned node)
{
	return f->topology != NULL ? address_of(topology_node(f->topology, node)) : f->server;
}

struct slice
fleet_name(const struct fleet *f, unsigned node)
{
	return f->topology != NULL ? topology_node_name(f->topology, node)
				   : slice_of_string(f->name);
}

bool
fleet_has_keys(const struct fleet *f, unsigned node)
{
	const struct topology *t = f->topology;

	return t == NULL || (topology_node(t, node)->eligible && !topology_node(t, node)->witness);
}

unsigned
fleet_replicas(const struct fleet *f)
{
	const unsigned replicas = f->topology != NULL ? topology_options(f->topology)->replicas : 0;
	unsigned holders = 0;

	for (unsigned i = 0; i < fleet_count(f); i++)
		holders += fleet_has_keys(f, i);
	return holders > replicas ? replicas : holders - (holders > 0);
}

uint32_t
fleet_point(const struct fleet *f, struct slice key)
{
	return f->topology != NULL ? topology_point(f->topology, key) : 0;
}

bool
fleet_primary(const struct fleet *f, uint32_t point, unsigned *node)
{
	uint16_t primary = 0;
	const bool found =
	    f->topology == NULL || topology_holders(f->topology, point, &primary, 1) > 0;

	*node = primary;
	return found;
}

bool
fleet_forbids_flush(const struct fleet *f)
{
	const char *why;
	json_t *settings = client_group_at(f->o, &f->server, "settings", NULL, &why);
	const bool forbids = strcmp(string_in(settings, "flush_enabled"), "no") == 0;

	json_decref(settings);
	return forbids;
}

/* A release before 0.5.0 reports no count, and would store a high database's key in database 0. */
static void
lower_to_databases_at(
    const struct options *o, struct address address, unsigned *least, const char **why)
{
	json_t *settings = client_group_at(o, &address, "settings", NULL, why);
	const long long wanted = figure_number(text_in(settings, "databases"));
	const unsigned count = key_db_count(wanted > 0 ? (uint64_t)wanted : 0);

	if (settings != NULL && (*least == 0 || count < *least))
		*least = count;
	json_decref(settings);
}

static unsigned
ask_databases(const struct options *o)
{
	const char *why = "no node has keys";
	unsigned least = 0;
	struct fleet f;

	if (!o->dry_run)
		fleet_init(&f, o);
	else if (!fleet_try(&f, o, &why))
		return KEY_DATABASES;
	for (unsigned node = 0; node < fleet_count(&f); node++)
		if (fleet_has_keys(&f, node))
			lower_to_databases_at(o, fleet_address(&f, node), &least, &why);
	if (least == 0)
		die(STATUS_NO_SERVER, "%s: no node reports its number of databases: %s", o->server,
		    why);
	fleet_fini(&f);
	return least;
}

unsigned
fleet_databases(const struct options *o)
{
	static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
	static unsigned count;

	(void)pthread_mutex_lock(&lock);
	if (count == 0)
		count = ask_databases(o);
	(void)pthread_mutex_unlock(&lock);
	return count;
}

bool
fleet_has_database(const struct options *o, uint32_t db)
{
	return !key_db_is_high(db) || db < fleet_databases(o);
}
