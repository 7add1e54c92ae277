/* server/stats/clients.h: `stats clients`, and who may see what of it. The statistics are not in
 * the list of groups, because reading them starts the measuring (client_meter.h). */
#ifndef SERVER_STATS_CLIENTS_H
#define SERVER_STATS_CLIENTS_H

#include "server/stats/stats.h"

struct user;

/* The first line of an answer. */
#define CLIENTS_FIRST "ready"

struct clients_view {
	bool is_permitted; /* the user may run CLIENT LIST */
	bool shows_users;  /* CLIENT LIST would show the names of other users */
	bool shows_keys;
};

/* USER is NULL for a client that needs no login. Any thread. */
struct clients_view clients_view_of(const struct server *server, const struct user *user);

/* Reports at once, as much as the asking connection may see. The caller has checked IS_PERMITTED. */
extern const struct stats_group stats_clients;

#endif
