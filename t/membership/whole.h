/* t/membership/whole.h: simulates whole nodes in one thread. Each node runs the real start-up,
 * store, worker, links, forwarding, replication, journal, cluster thread and keeper. Sockets,
 * handshakes, disks, clocks and the event loop are simulated, and one seed decides everything.
 *
 *	clients --> worker --links--> other workers     break, stall, and are dialled again
 *	              |  page, turns
 *	            cluster thread
 *	              |  socket pair
 *	            keeper --mail--> other keepers      is lost, late, repeated, or blocked one way
 *
 * The program is linked with --wrap (WHOLE_WRAPPED in Makefile.inc) and opens no socket. Time moves
 * in milliseconds and jumps to the next event. While a cluster thread sleeps, everything except the
 * other cluster threads goes on.
 */
#ifndef T_MEMBERSHIP_WHOLE_H
#define T_MEMBERSHIP_WHOLE_H

#include <stdarg.h>
#include <stdbool.h>
#include <stdint.h>

#include "server/keeper/impl.h"
#include "server/membership/impl.h"
#include "t/journal/sim_disk.h"
#include "t/lib/machine.h"
#include "t/lib/mail.h"
#include "t/lib/random.h"

#define MILLISECOND UINT64_C(1000000)
#define SECOND      (1000 * MILLISECOND)
#define NEVER       UINT64_MAX

#define WHOLE_NODES       5u
#define WHOLE_GROUPED_DB  2u  /* with whole_options.queues or large_list */
#define WHOLE_DESCRIPTORS 16u /* per node */

/* -m with whole_options.large_list, and --memory-ceiling, until a fault changes them. */
#define WHOLE_LIST_MEMORY   ((size_t)8 << 20)
#define WHOLE_AMPLE_CEILING (4 * WHOLE_LIST_MEMORY)

/* The options with which all nodes are started. */
struct whole_options {
	unsigned count, replicas, ring_points;
	bool state_dir;         /* --state-dir */
	bool memory_file;       /* -e */
	bool journal;           /* --data-dir --sync=always */
	bool durable;           /* --durable, with JOURNAL */
	bool sync_second;       /* --sync=second, with DURABLE */
	bool turns_off;         /* nodes that start have --no-durable instead */
	bool slow_resync;       /* a resync takes as long as with many items */
	bool fast_resync;       /* SLOW_RESYNC is never drawn */
	bool refuses;           /* --minority=refuse instead of the default */
	unsigned small_memory;  /* the nodes, a bit each, that have -m 1 instead of -m 4 */
	bool no_eviction;       /* -M */
	bool ceiling;           /* the nodes have an ample --memory-ceiling; with DURABLE */
	bool structures;        /* some keys are hashes, and have Redis clients */
	bool queues;            /* see judge_queues.h; with DURABLE and STRUCTURES */
	bool convoys;           /* see judge_convoys.h; with QUEUES, and without SYNC_SECOND */
	bool large_list;        /* see judge_list.h; with DURABLE and STRUCTURES */
	size_t backlog;         /* --replication-backlog; 0 = a tiny one */
	size_t refill_rate;     /* --refill-rate, in bytes a second */
	bool hot_keys;          /* --hot-keys --hot-keys-rate=1 */
	bool single;            /* --placement=single */
	bool slots;             /* --ring=slots, unless SINGLE */
	bool pins;              /* jobs also move ranges (cluster/pins.h) */
	bool switches;          /* see judge_placement.h; with SINGLE */
	unsigned sharded_files; /* the nodes, a bit each, that start with the ring of that switch */
	bool partial;           /* the links have the latest version, so resyncs can be partial */
	bool short_sleeps;      /* a cluster thread can sleep for less than a millisecond */
	const char *directory;  /* holds the memory files */
};

/* A client connection. The caller owns the struct; a zeroed one is not connected. */
struct whole_client {
	struct conn *c; /* NULL = closed */
	unsigned node;
	struct answer request, reply;
	size_t at; /* bytes of REQUEST that have arrived */
	LIST_ENTRY(whole_client) entry;
};

/* One end of a link between two workers. Bytes that were sent arrive even if PEER has closed. */
struct whole_end {
	struct conn *c;
	struct whole_end *peer;         /* NULL = closed */
	unsigned other;                 /* the node of PEER */
	const struct whole_node *relay; /* NULL = the link is direct */
	bool stalled;                   /* nothing arrives here, not even the close */
	bool connects;                  /* PEER is still to be made; nothing is sent or received */
	struct answer input;
	size_t at; /* bytes of INPUT that have arrived */
	LIST_ENTRY(whole_end) entry;
};

/* An eventfd, or one end of the socket pair between a server and its keeper. */
struct whole_descriptor {
	bool readable, ended;
	struct whole_descriptor *peer;
	struct mail *messages;
};

/* Stands for a struct event, as a node stands for its struct event_base. */
struct whole_event {
	struct whole_node *node; /* NULL = no event loop runs it: its owner looks at DUE */
	int fd;                  /* -1 = only a timer */
	bool persists, added;
	uint64_t due, period;
	event_callback_fn callback;
	void *argument;
	LIST_ENTRY(whole_event) entry;
};

/* What a worker does next. */
enum whole_part {
	WHOLE_WAITS,    /* begins a turn */
	WHOLE_EXECUTES, /* reads what has arrived, and executes it */
	WHOLE_ANSWERS,  /* sends */
};

/* The life of a server process, in the order of server/main/main.c. */
enum whole_phase {
	WHOLE_DOWN,
	WHOLE_MEETS,   /* waits for its peers */
	WHOLE_SETTLES, /* waits for its items */
	WHOLE_SERVES,
	WHOLE_LEAVES, /* hands its keys over after SIGTERM, and still serves */
	WHOLE_DRAINS, /* has no cluster thread, and answers what it has accepted */
};

struct whole_node {
	struct keeper_process keeper; /* first, because the agreement has it as its context */
	struct keeper_options keeper_options;
	struct keeper_page page;
	bool keeper_runs;
	struct mail *keeper_mail; /* has arrived during a pause */
	struct whole_event keeper_tick;
	uint64_t keeper_paused; /* it does nothing before */
	char *vote_file;        /* NULL = none */
	size_t vote_file_size;

	/* The machine. */
	struct whole *all;
	unsigned index;
	uint64_t id;
	uint64_t boot, rate; /* the clock begins at BOOT and gains RATE ns each millisecond */
	uint64_t last_reading;
	bool machine_is_down;
	size_t memory;
	size_t ceiling; /* --memory-ceiling at its next start; 0 = its store cannot exceed -m */
	char name[2], memory_file[256];
	struct sim_disk disk;
	uint64_t disk_busy; /* the journal does nothing before */

	/* The server process. */
	enum whole_phase phase;
	uint64_t phase_began, paused; /* it does nothing before PAUSED */
	bool ready;                   /* it has told the service manager that it has its items */
	int leave_fd;
	struct machine m;
	struct cluster *cluster;
	uint64_t maintenance_due, journal_due;
	unsigned met; /* a bit for each node with whose present process it has shaken hands */

	/* Its cluster thread. */
	struct whole_descriptor descriptors[WHOLE_DESCRIPTORS];
	unsigned descriptor_count;
	LIST_HEAD(, whole_event) events;
	TAILQ_HEAD(, session) sessions;
	uint64_t thread_due;

	/* Its worker, which pauses for PAUSE_FOR when it gets to PAUSE_AT. */
	LIST_HEAD(, whole_end) ends;
	LIST_HEAD(, whole_client) clients;
	enum whole_part part, pause_at;
	uint64_t worker_due, pause_for;
	uint64_t checked_marks; /* an epoch; see whole_partial.c */
};

struct whole {
	struct whole_options options;
	struct whole_node nodes[WHOLE_NODES];
	struct random_state r;
	uint64_t now;
	struct whole_node *current; /* whose code runs; NULL = the test's */
	bool sleeping;              /* a cluster thread is in nanosleep */
	bool skips_pauses;          /* a worker or journal runs: nanosleep takes no time */
	bool replied;               /* a client has got bytes or lost its connection; reset it */
	uint64_t link_keys;
	uint64_t partial_rounds, short_scans; /* that whole_partial.c has checked */

	/* All keys that clients have used, if the test knows them; KEY_COUNT is 0 otherwise. */
	char (*keys)[16];
	unsigned key_count;

	/* Is called for each item that a node evicts. */
	void (*evicted)(void *context, struct slice key);
	void *context;

	/* Faults: the percentages of keepers' mail that are lost and repeated, its longest delay,
	 * and how many rules block packets from one node to another. */
	struct mail *mail;
	unsigned lost, twice;
	uint64_t delay;
	unsigned blocked[WHOLE_NODES][WHOLE_NODES];
	uint64_t blocked_since[WHOLE_NODES][WHOLE_NODES];

	struct answer *debug_log; /* gets the nodes' debug lines, unless it is NULL */
	bool traces;              /* events and the nodes' logs go to stderr as they happen */
	struct answer story;      /* the events so far, a line each */
};

/* The simulation that runs; NULL = time and chance are the system's. */
extern struct whole *world;

/* ---------------------------------------------------------------- whole.c */

/* Starts all nodes. */
void whole_begin(struct whole *a, const struct whole_options *options, struct random_state r);
void whole_end(struct whole *a);

/* Moves time to the next event, by at least a millisecond and otherwise not beyond LIMIT. */
void whole_step(struct whole *a, uint64_t limit);

/* Adds a line to the story. */
void whole_note(struct whole *a, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Prints the story and the state of each node. */
void whole_print(const struct whole *a);

/* Pauses the server when it gets to PART of a turn, and with MACHINE its keeper too. */
void whole_pause(
    struct whole *a, unsigned node, bool machine, enum whole_part part, uint64_t milliseconds);

/* Ends a pause early. */
void whole_resume(struct whole *a, unsigned node);

/* Adds or removes a rule that drops packets from one node to another. */
void whole_block(struct whole *a, unsigned from, unsigned to, bool blocked);

/* An operator sends NODE, and some other nodes, a topology that drains or fails back MARKED. */
void whole_mark(struct whole *a, unsigned node, unsigned marked, bool eligible);

/* An operator asks NODE for a job, given as the BODY of its frame. */
void whole_ask_for_job(struct whole *a, unsigned node, struct slice body);

static inline bool
whole_is_running(const struct whole_node *n)
{
	return n->phase != WHOLE_DOWN && n->all->now >= n->paused;
}

static inline bool
whole_is_apart(const struct whole *a, unsigned node, unsigned other)
{
	return a->blocked[node][other] > 0 || a->blocked[other][node] > 0;
}

/* Whether bytes get from NODE to OTHER and back: through RELAY, or directly if that is NULL. */
static inline bool
whole_has_path(const struct whole *a, unsigned node, unsigned other, const struct whole_node *relay)
{
	if (relay == NULL)
		return !whole_is_apart(a, node, other);
	return whole_is_running(relay) && !whole_is_apart(a, node, relay->index) &&
	    !whole_is_apart(a, relay->index, other);
}

/* ---------------------------------------------------------------- whole_process.c */

/* Starts a node that is down, with the files that it has. If its journal does not fit under a lowered
 * ceiling, the ceiling is raised until it does. */
void whole_start(struct whole *a, unsigned node);

/* SIGKILL. The keeper reports it, unless the MACHINE loses power. */
void whole_kill(struct whole *a, unsigned node, bool machine);

/* SIGTERM. The node is down some steps later. */
void whole_stop(struct whole *a, unsigned node);

/* Removes the voter's file, or the memory file and the journal, of a node that is down. */
void whole_lose_vote_file(struct whole *a, unsigned node);
void whole_lose_memory_file(struct whole *a, unsigned node);

/* Does what the main thread and the maintenance thread have to do now. */
void whole_process_run(struct whole_node *n);

/* ---------------------------------------------------------------- whole_journal.c */

/* Opens the journal, if the options ask for one. Returns whether the disk has a log. */
bool whole_journal_open(struct whole_node *n);
void whole_journal_close(struct whole_node *n, bool cleanly);

/* Returns when the journal's threads have something to do. */
uint64_t whole_journal_due(const struct whole_node *n);

void whole_journal_run(struct whole_node *n);

/* ---------------------------------------------------------------- whole_worker.c */

extern const struct io_driver whole_driver;

/* Connects CLIENT, which is closed. False if the node accepts no client now. */
bool whole_connect(struct whole *a, unsigned node, struct whole_client *client);

/* Adds a Redis command, whose words have no spaces, to client->request. */
void whole_add_command(struct whole_client *client, const char *format, va_list args)
    __attribute__((format(printf, 2, 0)));

/* Sends the bytes of client->request, and forgets the last reply. */
void whole_send(struct whole *a, struct whole_client *client);

/* Closes CLIENT. Its node notices when it runs. */
void whole_disconnect(struct whole *a, struct whole_client *client);

/* Breaks the links between two workers, in the middle of what they carry. */
void whole_break(struct whole *a, unsigned node, unsigned other);

/* Gives the worker of N a link to OTHER. NULL if the worker refuses it. */
struct whole_end *whole_adopt(struct whole_node *n, unsigned other, struct link_start *start);

/* Whether N has a link to OTHER that works through a relay. */
bool whole_is_relayed(const struct whole_node *n, unsigned other);

/* Returns the nodes, a bit each, to which N has a relayed link that passes no bytes. */
unsigned whole_dead_tunnels(const struct whole_node *n);

void whole_worker_run(struct whole_node *n);
void whole_worker_close_all(struct whole_node *n);

/* ---------------------------------------------------------------- whole_sessions.c */

/* Goes on with the handshakes that N has begun. */
void whole_sessions_run(struct whole_node *n);

/* ---------------------------------------------------------------- whole_keepers.c */

/* Returns when the keeper of N has something to do. */
uint64_t whole_keeper_due(const struct whole_node *n);

void whole_keeper_run(struct whole_node *n);
void whole_keeper_end(struct whole_node *n);

/* Gives keepers the mail that is due. */
void whole_deliver(struct whole *a);

/* ---------------------------------------------------------------- whole_system.c */

/* Reads the monotonic clock of N, in nanoseconds. No two readings are equal. */
uint64_t whole_clock(struct whole_node *n);

/* Makes a descriptor that lasts until N starts again, and finds one by its number. */
int whole_descriptor_new(struct whole_node *n);
struct whole_descriptor *whole_descriptor(int fd);
void whole_descriptors_free(struct whole_node *n);

/* Runs the events of N's cluster thread that are due, and sets n->thread_due. */
void whole_events_run(struct whole_node *n);

void whole_mail_free(struct mail **list);

#endif
