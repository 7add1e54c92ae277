/* ringctl/commands/commands.h: what the commands share: health checks and membership changes. */
#ifndef RINGCTL_COMMANDS_COMMANDS_H
#define RINGCTL_COMMANDS_COMMANDS_H

#include "ringctl/ringctl.h"

/* ---------------------------------------------------------------- health.c */

/* What is wrong with the nodes of T, as a list of {node, status, text}, with "since" and "seconds" where that is
 * known, and "items" and "of_items" of a node that gets items. SEEN is `stats cluster` of one of them. With ALL each
 * node must answer; without, those that do not are given little time, and nothing is said of them where SEEN says
 * that they are linked. */
json_t *health_troubles(const struct options *o, const struct topology *t, json_t *seen, bool all);

/* Tells of each node of T whether it has what T gives it, by its TROUBLES. CHANGING: some that answer have not, but may
 * have it soon. */
void health_holders(
    json_t *troubles, const struct topology *t, struct moves_node *known, bool *changing);

/* Returns the lowest status of TROUBLES, or STATUS_OK. */
enum status health_status(json_t *troubles);

/* Whether STATS, the reply to `stats cluster`, come from a sidecar. */
bool is_sidecar(const struct options *o, json_t *stats);

/* Returns the trouble of NODE, whose journal is in STATE, or NULL if there is none. STATE may be NULL. */
json_t *health_of_journal(struct slice node, const char *state, long long behind_seconds);

/* Writes one of them as a sentence. */
void health_tell(json_t *trouble, char *text, size_t size);

/* Writes only the end of that sentence: since when, and the progress. It may be empty. */
void health_tell_course(json_t *trouble, char *text, size_t size);

/* ---------------------------------------------------------------- advice.c */

/* Tells in sentences what TROUBLES mean for the keys, and what to do about nodes that are down or own nothing. STATS are those
 * of `stats cluster`. Each element has "text", and for findings.c the "causes" that it is about, and optionally a "node", a
 * "brief" text that does not repeat the problem, and "is_outage" if it replaces all other advice. */
json_t *advice_of(json_t *troubles, const struct topology *t, json_t *stats);

/* Warns on stderr if the change from NOW to NEXT ends replication or automatic failover. STATS are
 * those of `stats cluster`, or NULL. Dies if a shared pool needs that failover. */
void advice_on_change(const struct options *o, const struct topology *now,
    const struct topology *next, json_t *stats);

/* Whether the node NAME is of version 0.1.0, by STATS of `stats cluster`: such a node can read plain lists only. */
bool is_old_node(json_t *stats, struct slice name);

/* ---------------------------------------------------------------- catch_up.c */

/* Replaces *LATEST by the topology of NODE, and returns true, if that is later. */
bool learn_from(
    const struct options *o, const struct topology_node *node, struct topology **latest);

/* *T becomes the latest list that its nodes, or those of OTHERS (may be NULL), know of the same cluster; tells where
 * it was not. STATS are `stats cluster` of the node that *T came from. */
void latest_topology(
    const struct options *o, json_t *stats, struct topology **t, const struct topology *others);

/* Waits until the nodes of T that answer have what T says that they hold, and tells for whom. Dies where that takes
 * too long; does nothing with --force. */
void await_comparisons(const struct options *o, const struct topology *t);

/* Whether that is so now, and the nodes in UP answer. If not, TEXT says what is missing. */
#define AWAITED_MAX 512u
struct map_set;
bool have_resynced(
    const struct options *o, const struct topology *t, const struct map_set *up, char *text);

/* ---------------------------------------------------------------- lists.c */

/* The words by which `ringctl replicas` and `ringctl move` are changes of the list. */
#define LIST_REPLICAS "replicas"
#define LIST_MOVE     "move-pins"

/* Returns the list that A asks for of a cluster that has NOW: "set LIST", "add NODE...", "remove NAME..." and so on. Dies where it is none. */
struct topology *next_list(const struct topology *now, const struct arguments *a);

/* Reads a LIST of nodes, of the next epoch of the cluster that has NOW. Dies where it is none. */
struct topology *list_parse(const struct topology *now, const char *list);

/* Returns T with other NODES, as many as it has, as a list of EPOCH. Dies if that fails. */
struct topology *list_with_nodes(
    const struct topology *t, const struct topology_node *nodes, uint64_t epoch);

/* Returns T as a list of EPOCH in which the node INDEX is MARKED, that is, owns nothing, or is not. */
struct topology *marked_list(const struct topology *t, unsigned index, bool marked, uint64_t epoch);

/* Returns the index of the node of this name, or at this host and port. Dies where there is none. */
unsigned find_node(const struct topology *t, const char *name);

/* Finds the node of T that takes connections where NODE does. */
bool find_place(const struct topology *t, const struct topology_node *node, unsigned *index);
bool is_same_place(const struct topology_node *a, const struct topology_node *b);

/* ---------------------------------------------------------------- change.c */

/* What another list does. */
struct plan {
	double moved, lost; /* shares of the keys */
	uint64_t items;     /* about so many would be lost */
	bool changing;      /* nodes are catching up: later it may be less */
};

/* Gives the cluster another list of nodes: for A see next_list. */
json_t *change_nodes(const struct options *o, const struct arguments *a, enum status *status);

/* Stops where a node of NEXT that NOW does not have, or has elsewhere, cannot take part. */
void check_new_nodes(
    const struct options *o, const struct topology *now, const struct topology *next);

/* Reports on stderr how many keys PLAN copies and loses. */
void tell_plan(const struct plan *plan);

/* Keeps the nodes drained in *NEXT that are drained in NOW and lack their items. */
void keep_marks(const struct options *o, const struct topology *now, struct topology **next);

/* Return the result of a change where there is nothing to change, or where nothing was. */
json_t *list_is_so_already(const struct topology *t);
json_t *dry_run_result(const struct topology *next, const struct plan *plan);

/* ---------------------------------------------------------------- give.c */

/* Offers NEXT to the nodes of both topologies. Returns how many nodes of NEXT received it, and adds
 * those that did not to FAILED. */
unsigned offer_list(const struct options *o, const struct topology *now,
    const struct topology *next, json_t *failed);

/* Gives NEXT to the nodes of both lists. *STATUS is STATUS_LISTS where they have made another one meanwhile, by a vote. */
json_t *give_list(const struct options *o, const struct topology *now, const struct topology *next,
    const struct plan *plan, enum status *status);

/* ---------------------------------------------------------------- steps.c */

struct steps;

/* Whether the nodes of T are about to vote, by their number and their settings. */
bool will_vote(const struct options *o, const struct topology *t);

/* Plans the way from NOW to NEXT, which the words A ask for, in a cluster without voters. NULL if
 * NEXT is to be published at once: that loses nothing, or the steps are impossible. */
struct steps *steps_new(const struct options *o, const struct arguments *a,
    const struct topology *now, const struct topology *next);

/* Carries out the steps, or with --dry-run describes them. Returns the command's result. */
json_t *steps_run(struct steps *s, enum status *status);

void steps_free(struct steps **s);

/* ---------------------------------------------------------------- jobs.c */

/* What a job does that leads from NOW to GOAL. */
struct plan job_plan(const struct topology *now, const struct topology *goal);

/* Whether the nodes of T vote about their list, by STATS of `stats cluster`. */
bool cluster_votes(const struct topology *t, json_t *stats);

/* Returns T as a list of EPOCH in which all nodes own keys: marks are no part of a job's goal. */
struct topology *without_marks(const struct topology *t, uint64_t epoch);

/* Returns `stats cluster` of a node that has the latest list, which is *NOW. */
json_t *client_cluster_latest(const struct options *o, struct topology **now);

/* The same for a COMMAND that a standalone server refuses. */
json_t *client_cluster_only(const struct options *o, const char *command, struct topology **now);

/* Dies unless all nodes of T and their sidecars are known to run release 0.6.0 or later. */
void check_all_upgraded(const struct topology *t, json_t *stats);

/* Returns the list that REQUEST asks for of a cluster that has NOW, or is about to. */
typedef struct topology *list_maker(const struct topology *now, const void *request);

/* Has the voters change the list to that of MAKE, and waits until that is done. */
json_t *change_by_job(
    const struct options *o, list_maker *make, const void *request, enum status *status);

/* Returns the topology with which the running job ends, or NULL if no job is running. */
struct topology *job_goal(json_t *stats);

/* Whether a job runs, by STATS; *ID is the last one. */
bool job_runs(json_t *stats, unsigned long long *id);

/* ---------------------------------------------------------------- nodes.c */

/* Returns the nodes of T, as `nodes` shows them. */
json_t *node_list(const struct topology *t);

/* Writes NODE to TEXT, which has SIZE bytes, as an entry of --peers. */
#define NODE_ENTRY_MAX (2 * TOPOLOGY_NAME_MAX + TOPOLOGY_ZONE_MAX + 48)
void write_peer_entry(const struct topology_node *node, char *text, size_t size);

/* Returns a list of --peers. */
json_t *peers_of(const struct topology *t);

/* ---------------------------------------------------------------- databases.c */

/* GROUPING_DISCARD is GROUPING_OFF for databases that need not be empty; their keys are deleted. */
enum grouping { GROUPING_ON, GROUPING_OFF, GROUPING_DISCARD };

/* Changes the DATABASES, a bit mask, and replaces *T by the resulting topology. Dies on failure. */
void change_grouping(
    const struct options *o, struct topology **t, uint32_t databases, enum grouping goal);

/* Returns the primary and replicas of each of the DATABASES, as print_databases shows them. */
json_t *databases_describe(const struct topology *t, uint32_t databases);

/* ---------------------------------------------------------------- placement.c */

/* Says what a switch to GOAL means. Dies unless the user accepts that, or it is a dry run. */
void placement_ask(const struct options *o, const struct topology *goal);

/* ---------------------------------------------------------------- memory.c and pools.c */

/* Like answers_ask, for `stats memory` of the keys with PREFIX. Sets all fields of ALL but O. */
void memory_ask(struct answers *all, struct slice prefix);

/* Returns a statistic of POOL in the STATS of `stats pools`, or 0. */
long long pools_figure(json_t *stats, const char *pool, const char *field);

/* ---------------------------------------------------------------- move.c */

/* Returns the list that follows NOW after the EDITS of pins_edit. Dies if there are too many. */
struct topology *list_with_pins(const struct topology *now, const char *edits);

/* Returns the pins of T, as print_move shows them. */
json_t *moves_describe(const struct topology *t);

/* Reports on stderr the moves that end because NEXT lacks their node. */
void moves_tell_ended(const struct topology *now, const struct topology *next);

/* ---------------------------------------------------------------- config.c */

/* Adds "pending_settings" to RESULT, and in a cluster "different_settings": the names of those that
 * differ between the nodes of T, except per-node settings. Leaves out nodes that are down by STATS
 * (`stats cluster`), or do not report `stats config`. T is NULL for a standalone server. */
void status_add_settings(
    json_t *result, const struct options *o, const struct topology *t, json_t *stats);
void status_print_pending(json_t *result);

/* ---------------------------------------------------------------- show.c */

/* Returns the index of the node that owns KEY. Dies where none can. */
unsigned owner_of(const struct topology *t, struct slice key);

/* give.c: whether a transaction holds up a change, by the STATS of the nodes of T or by asking them. Prints
 * the name of each new one. */
enum blockage { BLOCKAGE_NONE, BLOCKAGE_WAITS, BLOCKAGE_GIVEN_UP };
enum blockage blockage_of(json_t *stats, const struct topology *t);
enum blockage blockage_ask(const struct options *o, const struct topology *t);

/* The column "primary" for a NODE of `status`. Older releases also count their internal records. */
long long primary_keys(json_t *node);

#endif
