/* ringctl/init/setup.h: the cluster that `init` sets up: its kind, and its nodes with their ports.
 *
 * The setup is saved with the cluster's files, for `init add`, `remove` and `renew`. It has only
 * the nodes that `init` has written. Every function dies if it fails. */
#ifndef RINGCTL_INIT_SETUP_H
#define RINGCTL_INIT_SETUP_H

#include "cluster/topology.h"
#include "proto/resp/master_names.h"
#include "ringctl/init/certificate.h"
#include "ringctl/init/files.h"

#define SETUP_FILE "admin/setup.json"

/* The ports that a kind can have beside the client, peer and HTTP ports. */
enum further_port_id { FURTHER_SENTINEL, FURTHER_REPLICA, FURTHER_SENTINEL_REPLICA, FURTHER_PORTS };

struct further_port {
	const char *key;     /* in SETUP_FILE and in --json */
	const char *setting; /* in ringcached.conf */
	const char *purpose; /* in the list of nodes */
	uint16_t first;      /* on each machine, or 0 if it follows from another port of the node */
};

extern const struct further_port further_ports[FURTHER_PORTS];

/* Where the search for a free port begins on each machine. 0 is the default. */
struct first_ports {
	uint16_t http, further[FURTHER_PORTS];
};

/* A file of doc/production.md. */
struct cluster_kind {
	const char *name;
	uint16_t port;
	bool has_port[FURTHER_PORTS];
	bool is_durable;
	bool is_redis_cluster;    /* it is sharded, and the client port is the cluster port */
	const char *permissions;  /* of the application's user */
	const char *options;      /* lines for ringcached.conf */
	const char *address_file; /* in app/ (addresses.h), or NULL */
};

struct setup_node {
	char name[SUBJECT_NAME_MAX + 1];
	char host[TOPOLOGY_NAME_MAX + 1];
	char url_host[TOPOLOGY_NAME_MAX + 3]; /* IPv6 has brackets */
	char address[TOPOLOGY_NAME_MAX + 16]; /* for --server and --join */
	char entry[3 * TOPOLOGY_NAME_MAX];    /* for --peers */
	uint16_t port, peer_port, http_port;
	uint16_t further_ports[FURTHER_PORTS]; /* 0 if the kind lacks that port */
	bool is_witness, is_loopback;
	bool is_selected; /* the present command is about this node */
};

struct cluster_setup {
	const struct cluster_kind *kind;
	char id[17];        /* tells this cluster's files from those of another `init` */
	char aliases[1024]; /* further names in all certificates, each followed by a comma */
	unsigned megabytes; /* of --memory, or 0 */
	/* Comma-separated; empty if the kind has no sentinel port. */
	char sentinel_names[SENTINEL_NAMES_MAX * (SENTINEL_NAME_MAX + 1)];
	unsigned count;
	struct setup_node nodes[TOPOLOGY_NODES_MAX];
};

/* Returns the kind NAME, in any case, or NULL. */
const struct cluster_kind *cluster_kind_find(const char *name);

/* Adds and selects the nodes in LIST, which has the syntax of --peers. Their default names differ
 * from all files in DIRECTORY. */
void setup_add_nodes(struct cluster_setup *s, const char *list, const struct first_ports *wanted,
    const char *directory);

/* Adds the comma-separated NAMES. */
void setup_add_aliases(struct cluster_setup *s, const char *names);

/* Sets the comma-separated master NAMES, or the default for NULL, if the kind has a sentinel port. */
void setup_set_sentinel_names(struct cluster_setup *s, const char *names);

/* Returns the first master name. */
struct path setup_master_name(const struct cluster_setup *s);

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

/* Adds the further ports of NODE to OBJECT, and returns OBJECT. */
json_t *setup_put_ports(json_t *object, const struct setup_node *node);

/* Read or create SETUP_FILE in DIRECTORY. */
void setup_load(struct cluster_setup *s, const char *directory);
void setup_save(const struct cluster_setup *s, const char *directory);

#endif
