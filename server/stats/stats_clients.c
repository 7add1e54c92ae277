/* server/stats/stats_clients.c: see clients.h. doc/dev/statistics-and-json.md describes the lines. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "auth/failed_logins.h"
#include "base/monotonic.h"
#include "proto/escape.h"
#include "server/core/logins.h"
#include "server/core/protocol.h"
#include "server/settings/settings.h"
#include "server/stats/client_meter.h"
#include "server/stats/client_table.h"
#include "server/stats/clients.h"

/* The most clients, and the most key uses, in one answer. */
#define LISTED 200u

/* In the order of clients, so many bytes weigh as much as a request. */
#define BYTES_PER_REQUEST 1024u

struct listing {
	struct client_table table;
	struct clients_view view;
	struct slice own_user;
	const struct client_row *rows[CLIENT_ROWS];
	uint16_t ranks[CLIENT_ROWS]; /* by row; 0 = not listed */
};

static bool
may_list(const struct server *server, const struct user *user, unsigned permissions)
{
	for (unsigned i = 0; user != NULL && i < PROTOCOLS; i++) {
		const struct protocol_ops *protocol = server->protocols[i];

		if (protocol != NULL && protocol->may_list_clients != NULL)
			return protocol->may_list_clients(user, permissions);
	}
	return user == NULL || user_shares(user, permissions);
}

struct clients_view
clients_view_of(const struct server *server, const struct user *user)
{
	return (struct clients_view){
	    .is_permitted = may_list(server, user, 0),
	    .shows_users = may_list(server, user, USER_ADMINISTER),
	    .shows_keys = user == NULL || user_shares(user, USER_DUMP),
	};
}

/* ---------------------------------------------------------------- the order */

static uint64_t
weight_of(const struct client_load *load)
{
	const uint64_t bytes = load->bytes_in + load->bytes_out + load->unsent_bytes;

	return load->requests + bytes / BYTES_PER_REQUEST + load->blocked + load->closed;
}

static int
by_weight(const void *a, const void *b)
{
	const uint64_t x = weight_of(&(*(const struct client_row *const *)a)->load);
	const uint64_t y = weight_of(&(*(const struct client_row *const *)b)->load);

	return (x < y) - (x > y);
}

static int
by_requests(const void *a, const void *b)
{
	const struct key_use *x = a, *y = b;

	return (x->requests < y->requests) - (x->requests > y->requests);
}

/* ---------------------------------------------------------------- the lines */

/* An empty TEXT gives no line. BUFFER has room for its escaped form. */
static struct slice
escaped(char *buffer, struct slice text)
{
	if (text.len == 0)
		return (struct slice){0};
	return slice_of(buffer, (size_t)(escape_key(buffer, text) - buffer));
}

static void
tell_load(struct stats_sink *sink, const struct stats_label *label, const struct client_load *load)
{
	STAT(request_rate, GAUGE, "requests", load->requests, "requests per second");
	STAT(byte_rate_in, GAUGE, "bytes", load->bytes_in, "bytes received per second");
	STAT(byte_rate_out, GAUGE, "bytes", load->bytes_out, "bytes sent per second");
	STAT(close_rate, GAUGE, "connections", load->closed, "connections closed per second");
	STAT(connections, GAUGE, "connections", load->connections, "open connections");
	STAT(blocked, GAUGE, "connections", load->blocked,
	    "connections that wait in a blocking command or a pause");
	STAT(slow, GAUGE, "connections", load->slow,
	    "connections that do not read their replies fast enough");
	STAT(unsent_bytes, GAUGE, "bytes", load->unsent_bytes, "replies that wait for those");
}

static void
tell_client(struct stats_sink *sink, const struct listing *l, const struct client_row *row)
{
	const struct client_identity *id = &row->identity;
	char rank[24], host[INET6_ADDRSTRLEN], text[ESCAPED_MAX(sizeof(*id))];
	const struct stats_label *label = &(struct stats_label){"client",
	    {rank,
		(size_t)snprintf(rank, sizeof(rank), "client:%u", l->ranks[row - l->table.rows])}};
	struct endpoint endpoint = {.transport = id->transport};

	memcpy(endpoint.address, id->address, sizeof(id->address));
	endpoint_host(&endpoint, host);
	STAT_TEXT(host, TEXT, "", slice_of_string(host[0] != '\0' ? host : "unix"), "IP address");
	STAT(port, GAUGE, "number", row->busiest.port,
	    "port of one connection: the busiest, if that sends most requests");
	STAT_TEXT(protocol, TEXT, "", escaped(text, slice_of_string(id->protocol)), "protocol");
	STAT_TEXT(name, TEXT, "", escaped(text, slice_of_string(id->name)), "from CLIENT SETNAME");
	if (l->view.shows_users || slice_is(l->own_user, id->user))
		STAT_TEXT(user, TEXT, "", escaped(text, slice_of_string(id->user)), "user name");
	STAT_TEXT(
	    library, TEXT, "", escaped(text, slice_of_string(id->library)), "from CLIENT SETINFO");
	STAT_TEXT(library_version, TEXT, "", escaped(text, slice_of_string(id->version)),
	    "from CLIENT SETINFO");
	tell_load(sink, label, &row->load);
}

static void
tell_clients(struct stats_sink *sink, struct listing *l)
{
	struct client_table *t = &l->table;
	struct client_load others = t->rows[0].load;

	for (unsigned i = 0; i < t->last; i++)
		l->rows[i] = &t->rows[i + 1];
	qsort((void *)l->rows, t->last, sizeof(l->rows[0]), by_weight);
	for (unsigned i = LISTED; i < t->last; i++)
		client_load_add(&others, &l->rows[i]->load, 1000);
	tell_load(sink, &(struct stats_label){"client", SLICE_LITERAL("others")}, &others);
	for (unsigned i = 0; i < t->last && i < LISTED; i++) {
		l->ranks[l->rows[i] - t->rows] = (uint16_t)(i + 1);
		tell_client(sink, l, l->rows[i]);
	}
}

static void
tell_uses(struct stats_sink *sink, struct listing *l)
{
	struct key_use *uses = l->table.uses;
	char rank[24], text[ESCAPED_MAX(STORE_KEY_MAX)];
	unsigned told = 0;

	qsort(uses, CLIENT_KEY_USES, sizeof(*uses), by_requests);
	for (unsigned i = 0; i < CLIENT_KEY_USES && uses[i].requests > 0 && told < LISTED; i++) {
		const struct key_use *use = &uses[i];
		struct stats_label place = {"key", {rank, 0}};
		const struct stats_label *label = &place;

		if (l->ranks[use->row] == 0)
			continue;
		place.value.len = (size_t)snprintf(rank, sizeof(rank), "key:%u", ++told);
		STAT_TEXT(
		    key, TEXT, "", escaped(text, slice_of(use->key, use->len)), "URI-encoded key");
		STAT(client, GAUGE, "number", l->ranks[use->row], "rank of the client");
		STAT(port, GAUGE, "number", use->busiest.port, "port of one of its connections");
		STAT(request_rate, GAUGE, "requests", use->requests,
		    "the client's requests per second for the key");
	}
}

static void
tell_failed_logins(struct stats_sink *sink, const struct listing *l)
{
	struct failed_logins all[FAILED_LOGINS_MAX];
	const unsigned count = failed_logins_copy(all, monotonic_ms());
	const uint64_t now = monotonic_ms(); /* after every last_ms */
	char rank[24], text[ESCAPED_MAX(sizeof(all[0].user))];

	for (unsigned i = 0; i < count; i++) {
		const struct failed_logins *f = &all[i];
		const struct stats_label *label = &(struct stats_label){
		    "login", {rank, (size_t)snprintf(rank, sizeof(rank), "login:%u", i + 1)}};

		STAT_TEXT(host, TEXT, "", slice_of_string(f->host[0] != '\0' ? f->host : "unix"),
		    "IP address");
		STAT(port, GAUGE, "number", f->port, "port of the last attempt");
		if (l->view.shows_users)
			STAT_TEXT(user, TEXT, "", escaped(text, slice_of_string(f->user)),
			    "user name, if that user exists");
		STAT(failures, GAUGE, "logins", f->count, "failed logins");
		STAT(age, GAUGE, "seconds", (now - f->last_ms) / 1000, "time since the last one");
	}
}

static void
tell(struct conn *c, struct stats_sink *sink)
{
	const struct server *server = c->worker->server;
	const bool is_enabled = load_relaxed(&server->settings->dump_enabled);
	struct listing *l = is_enabled ? calloc(1, sizeof(*l)) : NULL;
	const struct stats_label *label = NULL;
	unsigned missing;
	bool is_ready;

	if (l == NULL) {
		STAT_TEXT(error, TEXT, "",
		    slice_of_string(is_enabled
			    ? "the node is out of memory"
			    : "the node was started with -X, which hides clients"),
		    "why there is no answer");
		return;
	}
	l->view = clients_view_of(server, conn_user(c));
	l->own_user = conn_user_name(c);
	is_ready = client_meter_read(c->worker, &l->table, &missing);
	STAT(ready, GAUGE, "flag", is_ready, "0 during the first second of measuring; ask again");
	STAT(workers_missing, GAUGE, "threads", missing, "workers that are too busy to report");
	STAT(shows_users, GAUGE, "flag", l->view.shows_users, "whether other users are named");
	STAT(shows_keys, GAUGE, "flag", l->view.shows_keys, "whether keys are listed");
	if (is_ready)
		tell_clients(sink, l);
	if (is_ready && l->view.shows_keys)
		tell_uses(sink, l);
	tell_failed_logins(sink, l);
	free(l);
}

const struct stats_group stats_clients = {.name = "clients", .tell = tell};
