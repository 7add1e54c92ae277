/* server/stats/client_table.h: the load of clients, in a table of fixed size.
 *
 * A *client* is all connections with the same host, protocol, name, user and library: usually the
 * pool of one application. Clients that find the table full share its first row. A *key use* counts
 * one client's requests for one key. Uses compete for their places, and the frequent ones stay
 * (J. Misra, D. Gries, "Finding repeated elements", 1982).
 *
 * A zeroed table is empty. It has no lock.
 */
#ifndef SERVER_STATS_CLIENT_TABLE_H
#define SERVER_STATS_CLIENT_TABLE_H

#include <stdint.h>

#include "base/slice.h"
#include "server/core/endpoint.h"
#include "slab/store.h"

#define CLIENT_ROWS     512u
#define CLIENT_KEY_USES 512u

/* Compared as bytes, so all unused bytes are zero. Longer texts are cut. */
struct client_identity {
	uint8_t transport, address[16]; /* as in struct endpoint */
	char protocol[15], name[128], user[64], library[64], version[32];
};

/* Finds the port that has more than half of the weight, if one has (Boyer and Moore's vote). */
struct port_vote {
	uint64_t lead;
	uint16_t port;
};

struct client_load {
	uint64_t requests, bytes_in, bytes_out, closed;    /* during a time */
	uint64_t connections, blocked, slow, unsent_bytes; /* at its end */
};

struct client_row {
	struct client_identity identity;
	struct client_load load;
	struct port_vote busiest;
};

struct key_use {
	uint64_t hash;     /* of the row and the key */
	uint64_t requests; /* since it got its place; 0 = the place is free */
	uint64_t credit;   /* less what other uses have worn off */
	struct port_vote busiest;
	uint16_t row, len;
	char key[STORE_KEY_MAX];
};

struct client_table {
	uint16_t last;                   /* the last row in use */
	uint16_t slots[2 * CLIENT_ROWS]; /* rows by hash; 0 = free */
	struct client_row rows[CLIENT_ROWS];
	struct key_use uses[CLIENT_KEY_USES];
};

/* Finds or makes the row of a client. */
struct client_row *client_table_row(struct client_table *t, const struct client_identity *identity);

/* Counts REQUESTS for KEY by the connection of ROW that has PORT. */
void client_table_use(struct client_table *t, const struct client_row *row, struct slice key,
    uint16_t port, uint64_t requests);

void port_vote_add(struct port_vote *vote, uint16_t port, uint64_t weight);

/* Adds LOAD, which was counted during MILLISECONDS, to SUM as rates per second. */
void client_load_add(
    struct client_load *sum, const struct client_load *load, uint64_t milliseconds);

/* The same for the clients of FROM with at least LEAST and fewer than BELOW requests, and their keys. */
void client_table_add(struct client_table *sum, const struct client_table *from,
    uint64_t milliseconds, uint64_t least, uint64_t below);

#endif
