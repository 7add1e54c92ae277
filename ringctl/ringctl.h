/* ringctl/ringctl.h: between the files of ringctl, the administrator's tool.
 *
 * A command makes a JSON value of what it found; that is printed as it is with --json, else by the command's own
 * printer, so that both tell the same. What goes wrong ends the program at once, with a sentence on standard error and
 * one of these statuses.
 */
#ifndef RINGCTL_RINGCTL_H
#define RINGCTL_RINGCTL_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "auth/login_file.h"
#include "base/monotonic.h"
#include "base/slice.h"
#include "cluster/moves.h"
#include "cluster/secret_file.h"
#include "cluster/topology.h"
#include "net/peer_client.h"

enum status {
#define STATUS(symbol, text) STATUS_##symbol,
#include "ringctl/tbl/statuses.h"
#undef STATUS
};

/* The options of `import`. */
struct import_options {
	const char *user, *ca, *cert, *key; /* paths for the source, or NULL */
	const char *hash;                   /* how clients spread keys over the source, or NULL */
	bool tls, has_parallel;
	uint32_t max_ttl;  /* seconds; 0: no limit */
	uint32_t rate;     /* keys per second; 0: no limit */
	uint32_t parallel; /* connections that read from each server */
};

struct options {
	const char *server, *config;
	const char *secret, *user, *users; /* paths, or NULL */
	const char *ca, *cert, *key;       /* the same, for TLS */
	int timeout;                       /* ms */
	const char *timeout_text;          /* as given, or NULL: the command says what it is */
	int wait;                          /* seconds */
	int job_wait;                      /* the same for a job */
	bool json, force, check, dry_run, back, no_wait, no_password;
	bool has_timeout; /* TIMEOUT is not the default */
	bool tls, clear;  /* at the port of clients; CLEAR counts */
	bool has_redis_db;
	uint32_t redis_db;
	struct import_options import;
};

/* The words behind the command. */
struct arguments {
	int count;
	char **words;
};

/* Ends the program. */
_Noreturn void die(enum status status, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Has die call CLEAN_UP first. A later call replaces the function. */
void on_die(void (*clean_up)(void));

/* Returns MEMORY, the result of an allocation. Dies if it is NULL. */
void *allocated(void *memory);

/* ---------------------------------------------------------------- address.c */

/* Where a server takes connections. The slice points into the text that it was read from. */
struct address {
	struct slice host; /* begins with a slash where it is the path of a Unix socket */
	uint16_t port;
	uint16_t peer_port; /* 0: it is not known */
	bool guessed;       /* the peer port is the usual one, since nothing names it */
};

/* Takes the next address of LIST, which --server has; false behind the last. Dies where it is none. */
bool address_next(struct slice *list, struct address *a);

/* Dies where LIST has anything else. */
void address_check(const char *list);

/* Returns the address of a node in the list of nodes. */
struct address address_of(const struct topology_node *node);

/* ---------------------------------------------------------------- secrets.c */

#define USER_MAX LOGIN_TEXT_MAX

/* Return the secret of the file that --secret names, and "name password" of that of --user. Die where it has none. */
const struct secrets *secret_of(const struct options *o);

/* Whether the options name what an operator proves: the secret, or the certificate of a node. */
static inline bool
is_operator(const struct options *o)
{
	return o->secret != NULL || o->cert != NULL;
}

/* Dies where they do not, since COMMAND takes an operator. */
void need_operator(const struct options *o, const char *command);

const char *user_of(const struct options *o);

/* ---------------------------------------------------------------- secure.c */

/* Connects to the server at A, with TLS where the options want it. False where that fails, and *WHY says why. The caller closes it. */
bool secure_open(
    struct channel *s, const struct options *o, const struct address *a, const char **why);

/* The same for the peer port: nodes speak TLS there to who has a certificate (--cert), that of a node. */
bool secure_open_peer(
    struct channel *s, const struct options *o, const struct address *a, const char **why);

/* Whether WHY, which came of this file, says that a server has refused the certificate of --cert, or misses it. */
bool secure_is_refusal(const char *why);

/* The client port has required a login, and the peer port has failed with WHY. Returns the reason
 * to report: a client certificate was never meant for the peer port. */
const char *secure_blame_login(const char *why);

/* Returns why the last call on S has failed, or OTHERWISE if TLS is not the cause. */
const char *secure_failure(const struct channel *s, const char *otherwise);

/* ---------------------------------------------------------------- client.c */

/* Sends REQUEST to the server at A and reads until ENDS says that the answer of LEN bytes is whole; logs in first
 * where the server wants that and --user is there. The answer is the caller's, from malloc; NULL where there is
 * none, and *WHY says why. */
typedef bool client_ends(const char *answer, size_t len);
char *client_ask_at(const struct options *o, const struct address *a, struct slice request,
    client_ends *ends, size_t *len, const char **why);

/* Ends an answer of one line. */
client_ends client_line_end;

/* Writes the request that logs in as --user to TEXT. Send it only if the server requires it. */
#define CLIENT_LOGIN_MAX (USER_MAX + 64)
struct slice client_login(const struct options *o, char text[CLIENT_LOGIN_MAX]);

/* Whether a server that gave no answer for the reason WHY may give one to who has the secret. */
bool client_needs_secret(const char *why);

/* Whether WHY will not change by waiting: the server answers, and does not do what it is asked for. */
extern const char client_no_member[], client_refused[];
bool client_is_refusal(const char *why);

/* Ends the program: no server of the options answers. */
_Noreturn void client_give_up(const struct options *o, const char *why);

/* Sleeps. */
void rest(unsigned milliseconds);

/* ---------------------------------------------------------------- stats.c */

/* BYTES as a JSON text; where they are not UTF-8, those above 127 as \xHH. NULL where memory is out. */
json_t *json_of(struct slice bytes);

/* Return what OBJECT has under NAME: 0, NULL and "-" if it has nothing. */
long long number_in(json_t *object, const char *name);
const char *text_in(json_t *object, const char *name);
const char *string_in(json_t *object, const char *name);

/* Returns the first object of LIST whose member NAME is the text VALUE, or NULL. */
json_t *find_by(json_t *list, const char *name, struct slice value);

/* Returns the statistic "NODE:NAME" of STATS, or NULL. */
const char *node_figure(json_t *stats, struct slice node, const char *name);

/* Returns the highest value of the statistic NAME that a node of T reports. */
long long highest_figure(const struct topology *t, json_t *stats, const char *name);

/* Returns the state of NODE, an element of the nodes in `status`, as people read it: "up" or "down". */
const char *node_state(json_t *node);

/* The result of `status` without the comparison of settings, which costs a request per node. */
json_t *status_overview(const struct options *o, enum status *status);

/* Writes which part of the keys was found, "-" where none were asked for. Returns TEXT. */
#define HIT_RATIO_MAX 16u
const char *hit_ratio(char text[HIT_RATIO_MAX], long long hits, long long misses);

/* `stats cluster`, as an object of its lines; and the topology in it. Dies where the server is no member of a
 * cluster. */
json_t *client_cluster(const struct options *o, struct topology **t);

/* The same, but returns NULL for a standalone server. */
json_t *client_cluster_if_any(const struct options *o, struct topology **t);

/* The same; NULL where no server of the options answers as a member, and *WHY says why. */
json_t *client_cluster_try(const struct options *o, struct topology **t, const char **why);

/* `stats cluster` of the first of the nodes of T that answers; NULL where none does. *NOW is the list that it has. */
json_t *client_cluster_from(
    const struct options *o, const struct topology *t, struct topology **now);

/* `stats cluster` of one of the nodes of T that has this list; NULL where none answers. */
json_t *client_cluster_of(const struct options *o, const struct topology *t);

/* The same of another server; NULL where it does not answer, and *WHY says why. */
json_t *client_cluster_at(
    const struct options *o, const struct address *a, struct topology **t, const char **why);

/* `stats replication` of a node, as an object of its lines; NULL where it does not answer, and *WHY says why. */
json_t *client_replication_at(
    const struct options *o, const struct topology_node *node, const char **why);

/* `stats GROUP` of a server, as an object of its lines, of which one is FIGURE; at the peer port they have no name of the group in front. NULL
 * where it does not answer, or without FIGURE, and *WHY says why; FIGURE may be NULL: any answer will do. */
json_t *client_group_at(const struct options *o, const struct address *a, const char *group,
    const char *figure, const char **why);

/* The same at the peer port. With an empty GROUP, the statistics that nodes tell each other. */
json_t *operator_group(
    const struct options *o, const struct address *a, const char *group, const char **why);

/* ---------------------------------------------------------------- ask.c */

/* What all nodes, or a server by itself, tell of a GROUP of statistics. */
struct answers {
	const struct options *o;
	const char *group, *figure; /* see client_group_at */
	struct topology *t;         /* NULL: the only one is of a server by itself */
	unsigned count;
	json_t *stats[TOPOLOGY_NODES_MAX]; /* NULL: it does not answer */
	const char *why[TOPOLOGY_NODES_MAX];
};

/* Asks all at a time. Dies where none answers. */
void answers_ask(struct answers *all);

/* Asks only the first server in --server that answers. Dies if none does. */
void answers_ask_one(struct answers *all);

/* Returns the name of the node that has given the answer I; it is empty for a server by itself. */
json_t *answers_name(const struct answers *all, unsigned i);

/* Returns the figure NAME of what is number RANK in the answer I; NULL where there is none. */
const char *answers_figure(const struct answers *all, unsigned i, unsigned rank, const char *name);

/* Returns the whole number that TEXT begins with, 0 where it is NULL. */
long long figure_number(const char *text);

/* Frees the answers; returns who has given none, and why. */
json_t *answers_forget(struct answers *all);

/* Tells of those on standard error, where RESULT has them as "not_asked". */
void answers_print_missing(json_t *result);

/* Returns how many of WHAT the argument asks for: up to MOST, and OTHERWISE without one. */
uint32_t wanted_number(
    const struct arguments *a, uint32_t otherwise, uint32_t most, const char *what);

/* Returns the N objects of ALL that have most of what NAME says, in order, and frees ALL. */
json_t *first_of(json_t *all, size_t n, const char *name);

/* ---------------------------------------------------------------- operator.c */

/* A connection to the peer port of a node, which the caller closes. Unless a comment says otherwise, a function that
 * returns NULL has put the reason into *WHY (static storage). */
struct peer_client *operator_open(
    const struct options *o, const struct address *a, const char **why);
void operator_close(struct peer_client **op);

/* Two operators at once: the list of the other one holds, with this epoch. */
#define LIST_OVERTAKEN                                                                             \
	"a concurrent change won and became topology epoch %llu; check it with ringctl nodes. "    \
	"Then repeat the command"

/* Returns the list of nodes that the node has. */
struct topology *operator_topology(struct peer_client *op, const char **why);

/* Return what `stats cluster` has of the node, or, with the GROUP "replication", what `stats replication` has, as
 * lines "name value"; and the answer to a command of the text protocol that has one key and is no "get". Both from
 * malloc, with a zero behind the LEN bytes. */
char *operator_figures(struct peer_client *op, struct slice group, size_t *len, const char **why);
char *operator_command(struct peer_client *op, struct slice request, size_t *len, const char **why);

/* Asks the node of OP for a job, by the body of a frame JOB (cluster/tbl/frames.h). NULL, or why not. */
const char *operator_ask_for_job(struct peer_client *op, struct slice body);

/* Hands T to the node of OP. NULL, or why not. */
const char *operator_give(struct peer_client *op, const struct topology *t);

/* Hands T to NODE. NULL, or why not. */
const char *operator_offer(
    const struct options *o, const struct topology_node *node, const struct topology *t);

/* ---------------------------------------------------------------- parallel.c */

/* Makes COUNT calls, I from 0 on, in as many threads, and waits for them. */
typedef void in_parallel_call(void *context, unsigned i);
void in_parallel(unsigned count, in_parallel_call *call, void *context);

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

/* Describes a journal in STATE, which may be NULL. False if nothing is wrong with it. */
#define JOURNAL_TROUBLE_MAX 128
bool health_of_journal(const char *state, long long behind_seconds, char text[JOURNAL_TROUBLE_MAX]);

/* Writes one of them as a sentence. */
void health_tell(json_t *trouble, char *text, size_t size);

/* ---------------------------------------------------------------- advice.c */

/* Tells in sentences what TROUBLES mean for the keys, and what to do about nodes that are down or own nothing. STATS are those
 * of `stats cluster`. */
json_t *advice_of(json_t *troubles, const struct topology *t, json_t *stats);

/* Warns on stderr if the change from NOW to NEXT ends replication or automatic failover. STATS are
 * those of `stats cluster`, or NULL. */
void advice_on_change(const struct topology *now, const struct topology *next, json_t *stats);

/* Whether the node NAME is of version 0.1.0, by STATS of `stats cluster`: such a node can read plain lists only. */
bool is_old_node(json_t *stats, struct slice name);

/* ---------------------------------------------------------------- catch_up.c */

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

/* The word by which `ringctl replicas` is a change of the list. */
#define LIST_REPLICAS "replicas"

/* Returns the list that A asks for of a cluster that has NOW: "set LIST", "add NODE...", "remove NAME..." and so on. Dies where it is none. */
struct topology *next_list(const struct topology *now, const struct arguments *a);

/* Reads a LIST of nodes, of the next epoch of the cluster that has NOW. Dies where it is none. */
struct topology *list_parse(const struct topology *now, const char *list);

/* Returns T with other NODES, as many as it has, as a list of EPOCH. Dies if that fails. */
struct topology *list_with_nodes(
    const struct topology *t, const struct topology_node *nodes, uint64_t epoch);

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

/* Has the voters change the list as A says, and waits until that is done. */
json_t *change_by_job(const struct options *o, const struct arguments *a, enum status *status);

/* Whether a job runs, by STATS; *ID is the last one. */
bool job_runs(json_t *stats, unsigned long long *id);

/* ---------------------------------------------------------------- nodes.c */

/* Returns the nodes of T, as `nodes` shows them. */
json_t *node_list(const struct topology *t);

/* Returns a list of --peers. */
json_t *peers_of(const struct topology *t);

/* ---------------------------------------------------------------- failover.c */

/* Returns T as a list of EPOCH in which the node INDEX is MARKED, that is, owns nothing, or is not. */
struct topology *marked_list(const struct topology *t, unsigned index, bool marked, uint64_t epoch);

/* ---------------------------------------------------------------- config.c */

/* Returns the names of the settings that differ between the nodes of T, except per-node settings.
 * Leaves out nodes that are down by STATS (`stats cluster`), or do not report `stats config`. */
json_t *config_differences(const struct options *o, const struct topology *t, json_t *stats);

/* ---------------------------------------------------------------- show.c */

/* Returns the index of the node that owns KEY. Dies where none can. */
unsigned owner_of(const struct topology *t, struct slice key);

/* ---------------------------------------------------------------- commands */

typedef json_t *command_run(
    const struct options *o, const struct arguments *a, enum status *status);
typedef void command_print(json_t *result);

#define COMMAND(symbol, ...)                                                                       \
	command_run run_##symbol;                                                                  \
	command_print print_##symbol;
#include "ringctl/tbl/commands.h"
#undef COMMAND

#endif
