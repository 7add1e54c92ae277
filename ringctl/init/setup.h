/* ringctl/init/setup.h: the cluster that `init` sets up: its kind, and its nodes with their ports.
 *
 * The setup is saved with the cluster's files, for `init add`, `remove` and `renew`. It has only
 * the nodes that `init` has written. Every function dies if it fails. */
#ifndef RINGCTL_INIT_SETUP_H
#define RINGCTL_INIT_SETUP_H

#include "cluster/topology.h"
#include "ringctl/init/certificate.h"

#define SETUP_FILE "admin/setup.json"

/* A file of doc/production.md. */
struct cluster_kind {
	const char *name;
	uint16_t port;
	bool is_durable;
	const char *permissions; /* of the application's user */
	const char *options;     /* lines for ringcached.conf */
};

struct setup_node {
	char name[SUBJECT_NAME_MAX + 1];
	char host[TOPOLOGY_NAME_MAX + 1];
	char url_host[TOPOLOGY_NAME_MAX + 3]; /* IPv6 has brackets */
	char address[TOPOLOGY_NAME_MAX + 16]; /* for --server and --join */
	char entry[3 * TOPOLOGY_NAME_MAX];    /* for --peers */
	uint16_t port, peer_port, http_port;
	bool is_witness, is_loopback;
	bool is_selected; /* the present command is about this node */
};

struct cluster_setup {
	const struct cluster_kind *kind;
	char id[17];        /* tells this cluster's files from those of another `init` */
	char aliases[1024]; /* further names in all certificates, each followed by a comma */
	unsigned megabytes; /* of --memory, or 0 */
	unsigned count;
	struct setup_node nodes[TOPOLOGY_NODES_MAX];
};

/* Returns the kind NAME, in any case, or NULL. */
const struct cluster_kind *cluster_kind_find(const char *name);

/* Adds and selects the nodes in LIST, which has the syntax of --peers. Their default names differ
 * from all files in DIRECTORY. HTTP_PORT is the first dashboard port of each machine, or 0. */
void setup_add_nodes(
    struct cluster_setup *s, const char *list, uint16_t http_port, const char *directory);

/* Adds the comma-separated NAMES. */
void setup_add_aliases(struct cluster_setup *s, const char *names);

/* Selects the node whose name or host is WORD. */
void setup_select(struct cluster_setup *s, const char *word);

void setup_remove_selected(struct cluster_setup *s);

/* Dies unless the nodes can form a cluster of this kind. */
void setup_check(const struct cluster_setup *s);

/* Returns the first node that is not a witness. */
const struct setup_node *setup_first_holder(const struct cluster_setup *s);

/* Whether NODE, a node of S, shares its machine with another node. */
bool setup_shares_machine(const struct cluster_setup *s, const struct setup_node *node);

/* Returns the memory limit of NODE, or 0 if the node chooses one that fits its machine. */
unsigned setup_megabytes(const struct cluster_setup *s, const struct setup_node *node);

/* Return comma-separated lists, which the caller frees: the entries of all nodes, or the addresses
 * of all nodes but EXCEPT, which may be NULL. */
char *setup_peers(const struct cluster_setup *s);
char *setup_addresses(const struct cluster_setup *s, const struct setup_node *except);

/* Read or create SETUP_FILE in DIRECTORY. */
void setup_load(struct cluster_setup *s, const char *directory);
void setup_save(const struct cluster_setup *s, const char *directory);

#endif
