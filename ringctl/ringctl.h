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
#include "ringctl/option_ids.h"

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

/* The letters of the options of `pools set`. Their long names are those of the settings. */
#define POOL_OPTIONS "xmMElJoO"

#define PREFIXES_MAX 64u

struct options {
	const char *server, *config;
	const char *secret, *user, *users; /* paths, or NULL */
	const char *ca, *cert, *key;       /* the same, for TLS */
	int timeout;                       /* ms */
	const char *timeout_text;          /* as given, or NULL: the command says what it is */
	int wait;                          /* seconds */
	int job_wait;                      /* the same for a job */
	bool json, force, check, dry_run, back, no_wait, no_password, yes;
	bool has_server;                               /* SERVER is not the default */
	bool has_wait;                                 /* WAIT and JOB_WAIT are not the defaults */
	bool has_timeout;                              /* TIMEOUT is not the default */
	bool tls, clear;                               /* at the port of clients; CLEAR counts */
	bool is_server_remembered, is_user_remembered; /* from the environment or the file */
	const char *password_file; /* if it supplies the login, USER is the same pointer */
	bool keeps_connections;    /* see kept.h */
	bool is_estimating;        /* statistics that are missing must not hold up a change */
	bool has_redis_db;
	uint32_t redis_db;
	unsigned prefix_count;
	struct slice prefixes[PREFIXES_MAX]; /* each --prefix */
	struct import_options import;
	const char *pool[sizeof(POOL_OPTIONS) - 1]; /* in that order; NULL = not given */
	const char *texts[OPTION_LETTERS];          /* for option_text */
};

/* Returns the argument of an option without a letter, "" for a flag, or NULL if it was not given. */
static inline const char *
option_text(const struct options *o, enum option_id id)
{
	return o->texts[id];
}

/* The words behind the command. */
struct arguments {
	int count;
	char **words;
};

/* ---------------------------------------------------------------- process.c */

/* How die reports. main.c sets it before any thread starts. */
extern struct error_style {
	const char *place; /* where the current option was set, or NULL for the command line */
	bool is_json;      /* also with print_json_error */
} error_style;

void print_json_error(enum status status, const char *text);

/* Ends the program. */
_Noreturn void die(enum status status, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Has die call CLEAN_UP first. A later call replaces the function. */
void on_die(void (*clean_up)(void));

/* Returns MEMORY, the result of an allocation. Dies if it is NULL. */
void *allocated(void *memory);

/* Asks on the terminal, and dies unless the user types yes. */
void require_consent(void);
#define CONSENT_PROMPT "Type yes to accept this: "

/* Sleeps. */
void rest(unsigned milliseconds);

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

/* Returns LIST, in which each host without a port has got its port in KNOWN, another list. If KNOWN has
 * the host several times, the default port wins, and then the first. Valid until the next call. */
const char *address_add_ports(const char *list, const char *known);

/* Returns what to append to WHY, the reason for which --server did not answer: a remark on the
 * default address or port if the connection to it failed, one on the login if that did, and otherwise "". */
const char *address_hint(const struct options *o, const char *why);

/* Returns the address of a node in the list of nodes. */
struct address address_of(const struct topology_node *node);

/* ---------------------------------------------------------------- secrets.c */

#define USER_MAX LOGIN_TEXT_MAX

#define PASSWORD_ADVICE                                                                            \
	"to log in, use --password-file=FILE, or set RINGCTL_SERVER=redis://[USER]:PASSWORD@HOST:PORT"

/* Like address_hint, if WHY is a missing or a wrong password. Otherwise returns NULL. */
const char *login_hint(const struct options *o, const char *why);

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

/* In place of a path in options.user. */
extern const char user_in_url[];

/* In the container image, if O has no credentials and its server is local, makes the password of
 * the image's variables its login. A health check then works when the server requires that password. */
void user_from_image(struct options *o);

/* Replaces the result of user_of, while no other thread runs. Both texts must fit USER_MAX together. */
void user_set(const char *name, const char *password);

/* ---------------------------------------------------------------- secure.c */

/* Loads the TLS files, each of which may be NULL. Dies with "cannot load WHOSE ..." if that fails. */
SSL_CTX *secure_context(const char *ca, const char *cert, const char *key, const char *whose);

/* Returns the shared context for the client port, or NULL if the options want no TLS there. */
SSL_CTX *secure_client_context(const struct options *o);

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

/* ---------------------------------------------------------------- session.c */

/* Whether a server that gave no answer for the reason WHY may give one to who has the secret. */
bool client_needs_secret(const char *why);

/* The reason if a server has accepted the connection, and has not answered in time. */
extern const char client_no_reply[];

/* Whether WHY will not change by waiting: the server answers, and does not do what it is asked for. */
extern const char client_no_member[], client_refused[], client_denied[], client_needs_user[];
extern const char client_disabled[], client_rejected[], client_unsupported[];
bool client_is_refusal(const char *why);

/* Ends the program: no server of the options answers. */
_Noreturn void client_give_up(const struct options *o, const char *why);

/* ---------------------------------------------------------------- stats.c */

/* Adds LINE, "name value", to STATS. Ignores a line without a space. */
void stats_add_line(json_t *stats, struct slice line);

/* BYTES as a JSON text; where they are not UTF-8, those above 127 as \xHH. NULL where memory is out. */
json_t *json_of(struct slice bytes);

/* Sets the member NAME of OBJECT. */
void put_count(json_t *object, const char *name, uint64_t count);

/* Return what OBJECT has under NAME: 0, NULL and "-" if it has nothing. */
long long number_in(json_t *object, const char *name);
const char *text_in(json_t *object, const char *name);
const char *string_in(json_t *object, const char *name);

/* Returns the first object of LIST whose member NAME is the text VALUE, or NULL. */
json_t *find_by(json_t *list, const char *name, struct slice value);

/* Returns the statistic "NODE:NAME" of STATS, or NULL. */
const char *node_figure(json_t *stats, struct slice node, const char *name);

/* STATS is the reply to `stats cluster`. */
bool node_is_down(json_t *stats, struct slice node);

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

/* The lines of `stats cluster` about the first node of --server that answers; no peer is asked. NULL
 * for a sidecar, a standalone server or an early release. Exits if no node answers. */
json_t *client_own_figures(const struct options *o);

/* Whether WHY is that the client port has reached its connection limit. */
bool client_is_crowded(const char *why);

/* `stats replication` of a node, as an object of its lines; NULL where it does not answer, and *WHY says why. */
json_t *client_replication_at(
    const struct options *o, const struct topology_node *node, const char **why);

/* `stats GROUP` of a server, as an object of its lines, of which one is FIGURE; at the peer port they have no name of the group in front. NULL
 * where it does not answer, or without FIGURE, and *WHY says why; FIGURE may be NULL: any answer will do. */
json_t *client_group_at(const struct options *o, const struct address *a, const char *group,
    const char *figure, const char **why);

/* `stats GROUP` at the client port only. It is empty if the server does not know GROUP. */
json_t *client_port_group(
    const struct options *o, const struct address *a, const char *group, const char **why);

/* The same at the peer port. With an empty GROUP, the statistics that nodes tell each other. */
json_t *operator_group(
    const struct options *o, const struct address *a, const char *group, const char **why);

/* ---------------------------------------------------------------- ask.c */

/* What all nodes, or a server by itself, tell of a GROUP of statistics. */
struct answers {
	const struct options *o;
	const char *group, *figure; /* see client_group_at */

	/* Both may be NULL. PATIENT replaces O for a GROUP that takes long. AT_PEER_PORT replaces
	 * operator_group, and FIGURE is not checked then. */
	const struct options *patient;
	json_t *(*at_peer_port)(
	    const struct options *o, const struct address *a, const char *group, const char **why);

	struct topology *t; /* NULL: the only one is of a server by itself */
	unsigned count;
	json_t *stats[TOPOLOGY_NODES_MAX]; /* NULL: it does not answer */
	const char *why[TOPOLOGY_NODES_MAX];
};

/* Asks all at a time. Dies if no server in --server answers. */
void answers_ask(struct answers *all);

/* Runs CALL for all nodes of ALL->t at a time. With is_estimating, it leaves out those that are
 * down according to CLUSTER, the reply to `stats cluster`: a hung one would cost a timeout. */
void answers_ask_members(
    struct answers *all, json_t *cluster, void (*call)(void *context, unsigned i), void *context);

/* Dies with one node's reason if there is no answer at all. OTHERWISE is the status if no node has
 * refused. */
void answers_require_one(const struct answers *all, enum status otherwise);

/* Asks only the first server in --server that answers. Dies if none does, unless is_estimating. */
void answers_ask_one(struct answers *all);

/* Returns the name of the node that has given the answer I; it is empty for a server by itself. */
json_t *answers_name(const struct answers *all, unsigned i);

/* Returns the figure NAME of what is number RANK in the answer I; NULL where there is none. */
const char *answers_figure(const struct answers *all, unsigned i, unsigned rank, const char *name);

/* Returns the whole number that TEXT begins with, 0 where it is NULL. */
long long figure_number(const char *text);

/* The same for a number without a sign; OTHERWISE if TEXT is NULL. */
uint64_t figure_unsigned(const char *text, uint64_t otherwise);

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

/* The reason that is given for a reply without any bytes. */
extern const char operator_empty_reply[];

/* Returns `stats GROUP` of the node, like operator_group. */
json_t *operator_group_on(struct peer_client *op, const char *group, const char **why);

/* Like session_ask, but on the peer port. S is closed before and after, and holds the whole reply
 * until session_close. With FRAME_COMMAND, REQUEST is a command of the text protocol that has one
 * key and is no "get". With FRAME_POOLS, it is a `pools` command without its line end. */
struct session;
bool operator_ask(struct session *s, const struct options *o, const struct address *a,
    enum frame_type type, struct slice request, struct slice *line);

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

/* ---------------------------------------------------------------- commands */

typedef json_t *command_run(
    const struct options *o, const struct arguments *a, enum status *status);
typedef void command_print(json_t *result);

#define COMMAND(symbol, ...)                                                                       \
	command_run run_##symbol;                                                                  \
	command_print print_##symbol;
#include "ringctl/tbl/commands.h"
#undef COMMAND

/* The hot keys without their clients, which take a second to measure. */
command_run run_hotkeys;

#endif
