/* ringctl/commands/client_load.c: see client_load.h.
 *
 * A node counts the requests of its own clients, whichever node executes them. So the rates of one
 * client on several nodes add up. */
#include "ringctl/commands/client_load.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "ringctl/commands/commands.h"
#include "ringctl/key_text.h"

#define SHOWN       20u
#define CLIENTS_MAX 1000u
#define PER_KEY     3u

/* A node is ready a second after the first request, or after 2.5 s if a worker is stuck. */
#define POLL_MS 1100u
#define POLLS   3u

static const char *const names[] = {
    "host", "protocol", "name", "user", "library", "library_version"};
static const char *const loads[] = {"request_rate", "byte_rate_in", "byte_rate_out", "close_rate",
    "connections", "blocked", "slow", "unsent_bytes"};

#define NAMES (sizeof(names) / sizeof(names[0]))
#define LOADS (sizeof(loads) / sizeof(loads[0]))

/* ---------------------------------------------------------------- asking */

static bool
is_measuring(json_t *stats)
{
	return strcmp(string_in(stats, "ready"), "0") == 0;
}

static void
ask_again(void *answers, unsigned i)
{
	struct answers *all = answers;

	if (!is_measuring(all->stats[i]))
		return;
	json_decref(all->stats[i]);
	all->stats[i] = NULL;
	if (all->t != NULL) {
		const struct address a = address_of(topology_node(all->t, i));

		all->stats[i] = client_group_at(all->o, &a, all->group, NULL, &all->why[i]);
	} else {
		struct slice list = slice_of_string(all->o->server);
		struct address a;

		while (all->stats[i] == NULL && address_next(&list, &a))
			all->stats[i] = client_group_at(all->o, &a, all->group, NULL, &all->why[i]);
	}
}

/* Returns why STATS has no clients, or NULL if it has. */
static const char *
why_useless(json_t *stats)
{
	if (text_in(stats, "error") != NULL)
		return strstr(text_in(stats, "error"), "-X") != NULL ? client_disabled
								     : client_rejected;
	if (text_in(stats, "ready") == NULL)
		return client_unsupported;
	return is_measuring(stats) ? "the node has not finished measuring; try again" : NULL;
}

/* ALL has the cluster's topology, if any. Unlike answers_ask, this does not die of a refusal. */
static void
measure(struct answers *all)
{
	bool waits = true;

	for (unsigned i = 0; i < all->count; i++)
		all->stats[i] = json_pack("{s:s}", "ready", "0");
	for (unsigned poll = 0; waits && poll <= POLLS; poll++) {
		if (poll > 0)
			rest(POLL_MS);
		in_parallel(all->count, ask_again, all);
		waits = false;
		for (unsigned i = 0; i < all->count; i++)
			waits |= is_measuring(all->stats[i]);
	}
	for (unsigned i = 0; i < all->count; i++) {
		/* An old node lacks the group on its peer port, and a login would not help. */
		if (all->stats[i] == NULL && all->why[i] == client_needs_user)
			all->why[i] = client_unsupported;
		if (all->stats[i] == NULL || (all->why[i] = why_useless(all->stats[i])) == NULL)
			continue;
		json_decref(all->stats[i]);
		all->stats[i] = NULL;
	}
}

/* Asks the nodes of T, which it takes over, or the server of O if T is NULL. */
static struct answers
ask_all(const struct options *o, struct topology *t)
{
	struct answers all = {.o = o, .group = "clients", .t = t};

	all.count = t != NULL ? (unsigned)topology_count(t) : 1;
	measure(&all);
	return all;
}

/* ---------------------------------------------------------------- adding up */

/* Returns the statistic "<kind>:<rank>:<name>", or "<kind>:<name>" for the rank 0. */
static const char *
statistic(json_t *stats, const char *kind, long long rank, const char *name)
{
	char full[96];

	if (rank > 0)
		(void)snprintf(full, sizeof(full), "%s:%lld:%s", kind, rank, name);
	else
		(void)snprintf(full, sizeof(full), "%s:%s", kind, name);
	return text_in(stats, full);
}

static void
add_number(json_t *to, const char *name, long long n)
{
	(void)json_object_set_new(to, name, json_integer(number_in(to, name) + n));
}

/* Finds or makes the entry in CLIENTS, an object, for the client that has RANK in STATS. */
static json_t *
client_of(json_t *clients, json_t *stats, long long rank)
{
	json_t *fresh = json_object(), *known;
	char *identity;

	for (size_t i = 0; i < NAMES; i++)
		(void)json_object_set_new(
		    fresh, names[i], key_text(statistic(stats, "client", rank, names[i])));
	if ((identity = json_dumps(fresh, JSON_COMPACT)) == NULL)
		die(STATUS_REFUSED, "out of memory");
	if (json_object_get(clients, identity) == NULL)
		(void)json_object_set(clients, identity, fresh);
	known = json_object_get(clients, identity);
	json_decref(fresh);
	free(identity);
	return known;
}

/* Adds the rate of the line KIND:RANK in the answer I to CLIENT, and notes the node and the port. */
static void
add_node(json_t *client, const struct answers *all, unsigned i, const char *kind, long long rank)
{
	const json_int_t rate = figure_number(statistic(all->stats[i], kind, rank, "request_rate"));
	const json_int_t port = figure_number(statistic(all->stats[i], kind, rank, "port"));

	if (json_object_get(client, "nodes") == NULL)
		(void)json_object_set_new(client, "nodes", json_array());
	(void)json_array_append_new(json_object_get(client, "nodes"),
	    json_pack("{s:o, s:I, s:I}", "name", answers_name(all, i), "port", port, "request_rate",
		rate));
	add_number(client, "request_rate", rate);
}

static void
add_loads(json_t *to, json_t *stats, const char *kind, long long rank, size_t first)
{
	for (size_t j = first; j < LOADS; j++)
		add_number(to, loads[j], figure_number(statistic(stats, kind, rank, loads[j])));
}

/* Returns the N clients that weigh most, as the server orders them, and frees CLIENTS. */
static json_t *
heaviest(json_t *clients, size_t n)
{
	json_t *list = json_array(), *one;
	const char *identity;
	size_t i;

	json_object_foreach(clients, identity, one)
	{
		const long long bytes = number_in(one, "byte_rate_in") +
		    number_in(one, "byte_rate_out") + number_in(one, "unsent_bytes");

		add_number(one, "weight",
		    number_in(one, "request_rate") + bytes / 1024 + number_in(one, "blocked") +
			number_in(one, "close_rate"));
		(void)json_object_set_new(one, "nodes",
		    first_of(json_incref(json_object_get(one, "nodes")), SIZE_MAX, "request_rate"));
		(void)json_array_append(list, one);
	}
	json_decref(clients);
	list = first_of(list, n, "weight");
	json_array_foreach(list, i, one)(void) json_object_del(one, "weight");
	return list;
}

/* ---------------------------------------------------------------- clients */

/* Adds the failed logins in STATS to LOGINS, which has an entry for each host and user. */
static void
add_failed_logins(json_t *logins, json_t *stats)
{
	const char *host;

	for (long long rank = 1; (host = statistic(stats, "login", rank, "host")) != NULL; rank++) {
		const char *user = statistic(stats, "login", rank, "user");
		const json_int_t age = figure_number(statistic(stats, "login", rank, "age"));
		const json_int_t port = figure_number(statistic(stats, "login", rank, "port"));
		char identity[512];
		json_t *one;

		(void)snprintf(identity, sizeof(identity), "%s %s", host, user != NULL ? user : "");
		if (json_object_get(logins, identity) == NULL)
			(void)json_object_set_new(logins, identity,
			    json_pack(
				"{s:o, s:o}", "host", key_text(host), "user", key_text(user)));
		one = json_object_get(logins, identity);
		if (json_object_get(one, "age") == NULL || age < number_in(one, "age"))
			(void)json_object_update_new(
			    one, json_pack("{s:I, s:I}", "port", port, "age", age));
		add_number(
		    one, "failures", figure_number(statistic(stats, "login", rank, "failures")));
	}
}

/* Returns the N hosts and users with the most failed logins. */
static json_t *
failed_logins_of(const struct answers *all, size_t n)
{
	json_t *logins = json_object(), *list = json_array(), *one;
	const char *identity;

	for (unsigned i = 0; i < all->count; i++)
		add_failed_logins(logins, all->stats[i]);
	json_object_foreach(logins, identity, one)(void) json_array_append(list, one);
	json_decref(logins);
	return first_of(list, n, "failures");
}

json_t *
run_clients(const struct options *o, const struct arguments *a, enum status *status UNUSED)
{
	const uint32_t n = wanted_number(a, SHOWN, CLIENTS_MAX, "clients");
	struct topology *t;
	json_t *cluster = client_cluster_if_any(o, &t), *clients, *total, *logins;
	const bool at_sidecar = cluster != NULL && is_sidecar(o, cluster);
	struct answers all;
	json_int_t workers_missing = 0;
	bool shows_users = true;

	if (at_sidecar)
		topology_free(&t);
	all = ask_all(o, cluster != NULL ? t : NULL);
	json_decref(cluster);
	answers_require_one(&all, STATUS_NO_SERVER);
	logins = failed_logins_of(&all, n);
	clients = json_object();
	total = json_object();
	for (unsigned i = 0; i < all.count; i++) {
		json_t *stats = all.stats[i];

		add_loads(total, stats, "others", 0, 0);
		for (long long rank = 1; statistic(stats, "client", rank, "host") != NULL; rank++) {
			json_t *client = client_of(clients, stats, rank);

			add_node(client, &all, i, "client", rank);
			add_loads(client, stats, "client", rank, 1);
			add_loads(total, stats, "client", rank, 0);
		}
		workers_missing += figure_number(text_in(stats, "workers_missing"));
		shows_users &= strcmp(string_in(stats, "shows_users"), "0") != 0;
	}
	return json_pack("{s:o, s:o, s:o, s:b, s:b, s:I, s:o}", "total", total, "clients",
	    heaviest(clients, n), "failed_logins", logins, "sidecar", at_sidecar, "shows_users",
	    shows_users, "workers_missing", workers_missing, "not_asked", answers_forget(&all));
}

/* The host, with the port of a failed login, or that which the client's busiest node reports. */
static json_t *
address_text(json_t *client)
{
	const char *host = string_in(client, "host");
	json_t *busiest = json_array_get(json_object_get(client, "nodes"), 0);
	const long long port = number_in(busiest != NULL ? busiest : client, "port");

	if (port == 0)
		return json_string(host);
	return json_sprintf(strchr(host, ':') != NULL ? "[%s]:%lld" : "%s:%lld", host, port);
}

/* A memcached client has no library name, so its protocol takes that place. */
static json_t *
library_text(json_t *client)
{
	const char *version = text_in(client, "library_version");

	if (text_in(client, "library") == NULL)
		return json_sprintf("(%s)",
		    text_in(client, "protocol") != NULL ? text_in(client, "protocol")
							: "no request");
	return json_sprintf("%s%s%s", text_in(client, "library"), version != NULL ? " " : "",
	    version != NULL ? version : "");
}

/* Columns of texts come first, and are left-aligned. */
enum { TEXT_COLUMNS = 4, COLUMNS = 11 };

static json_t *
cells_of(json_t *client)
{
	return json_pack("[o, s, s, o, o, o, o, o, o, o, o]", address_text(client),
	    string_in(client, "name"), string_in(client, "user"), library_text(client),
	    json_sprintf("%lld", number_in(client, "request_rate")),
	    json_sprintf("%.2f", (double)number_in(client, "byte_rate_in") / 1e6),
	    json_sprintf("%.2f", (double)number_in(client, "byte_rate_out") / 1e6),
	    json_sprintf("%lld", number_in(client, "connections")),
	    json_sprintf("%lld", number_in(client, "close_rate")),
	    json_sprintf("%lld", number_in(client, "blocked")),
	    json_sprintf("%lld", number_in(client, "slow")));
}

static void
print_table(json_t *clients)
{
	json_t *rows = json_pack("[[s, s, s, s, s, s, s, s, s, s, s]]", "address", "name", "user",
	    "library", "req/s", "MB/s in", "MB/s out", "conns", "closed/s", "blocked", "slow");
	int widths[COLUMNS] = {0};
	json_t *one;
	size_t i;

	json_array_foreach(clients, i, one)(void) json_array_append_new(rows, cells_of(one));
	json_array_foreach(rows, i, one)
	{
		for (size_t j = 0; j < COLUMNS; j++)
			if ((int)json_string_length(json_array_get(one, j)) > widths[j])
				widths[j] = (int)json_string_length(json_array_get(one, j));
	}
	json_array_foreach(rows, i, one)
	{
		for (size_t j = 0; j < COLUMNS; j++)
			(void)printf("%*s%s", j < TEXT_COLUMNS ? -widths[j] : widths[j],
			    json_string_value(json_array_get(one, j)),
			    j + 1 < COLUMNS ? "  " : "\n");
	}
	json_decref(rows);
}

static void
print_failed_logins(json_t *logins, bool shows_users)
{
	json_t *one;
	size_t i;

	json_array_foreach(logins, i, one)
	{
		(void)printf("%sFailed logins from %s", i == 0 ? "\n" : "", string_in(one, "host"));
		if (text_in(one, "user") != NULL)
			(void)printf(" with a wrong password for user %s", text_in(one, "user"));
		else if (shows_users)
			(void)printf(" as an unknown user");
		(void)printf(
		    ": %lld, last %lld s ago\n", number_in(one, "failures"), number_in(one, "age"));
	}
}

void
print_clients(json_t *result)
{
	json_t *total = json_object_get(result, "total");
	json_t *clients = json_object_get(result, "clients"), *one;
	const bool shows_users = json_is_true(json_object_get(result, "shows_users"));
	long long unlisted = number_in(total, "connections");
	size_t i;

	(void)printf("%lld req/s on %lld connections; %lld blocked, %lld slow\n\n",
	    number_in(total, "request_rate"), number_in(total, "connections"),
	    number_in(total, "blocked"), number_in(total, "slow"));
	print_table(clients);
	json_array_foreach(clients, i, one) unlisted -= number_in(one, "connections");
	if (unlisted > 0)
		(void)printf(
		    "and %lld more connections; ringctl clients N shows N clients\n", unlisted);
	if (json_is_true(json_object_get(result, "sidecar")))
		(void)puts(
		    "These are the clients of this sidecar. Ask a node for those of the cluster.");
	else if (find_by(clients, "protocol", SLICE_LITERAL("sidecar")) != NULL)
		(void)puts(
		    "To see the clients behind a sidecar, run ringctl -s SIDECAR clients on its host.");
	print_failed_logins(json_object_get(result, "failed_logins"), shows_users);
	if (!shows_users)
		(void)puts("The names of other users require the permission administer.");
	if (number_in(result, "workers_missing") > 0)
		(void)printf("Worker threads that were too busy to report their clients: %lld. "
			     "See ringctl slow.\n",
		    number_in(result, "workers_missing"));
	answers_print_missing(result);
}

/* ---------------------------------------------------------------- the clients of hot keys */

static json_t *
clients_of_key(const struct answers *all, const char *wanted)
{
	json_t *clients = json_object();

	for (unsigned i = 0; i < all->count; i++) {
		json_t *stats = all->stats[i];
		const char *key;

		for (long long rank = 1; (key = statistic(stats, "key", rank, "key")) != NULL;
		     rank++) {
			const long long client =
			    figure_number(statistic(stats, "key", rank, "client"));

			if (strcmp(key, wanted) == 0)
				add_node(client_of(clients, stats, client), all, i, "key", rank);
		}
	}
	return heaviest(clients, PER_KEY);
}

json_t *
key_clients_ask(const struct options *o, json_t *keys)
{
	struct answers all;
	struct topology *t;
	json_t *cluster, *one;
	const char *why;
	size_t i;

	if (json_array_size(keys) == 0)
		return json_array();
	/* The keys are known already, so no failure may end the command now. */
	cluster = client_cluster_try(o, &t, &why);
	all = ask_all(o, cluster != NULL ? t : NULL);
	json_decref(cluster);
	json_array_foreach(keys, i, one)(void)
	    json_object_set_new(one, "clients", clients_of_key(&all, string_in(one, "key")));
	return answers_forget(&all);
}

void
key_clients_print(json_t *key)
{
	json_t *client;
	size_t i;

	json_array_foreach(json_object_get(key, "clients"), i, client)
	{
		json_t *address = address_text(client), *library = library_text(client);

		(void)printf("  from %-33s %10lld  ", json_string_value(address),
		    number_in(client, "request_rate"));
		if (text_in(client, "name") != NULL)
			(void)printf("%s, ", text_in(client, "name"));
		if (text_in(client, "user") != NULL)
			(void)printf("user %s, ", text_in(client, "user"));
		(void)puts(json_string_value(library));
		json_decref(address);
		json_decref(library);
	}
}

void
key_clients_print_missing(json_t *missing)
{
	json_t *one;
	size_t i;

	json_array_foreach(missing, i, one)
	{
		const char *name = string_in(one, "name");

		(void)printf("Clients%s%s are not shown: %s\n", name[0] != '\0' ? " of " : "", name,
		    string_in(one, "why"));
	}
}
