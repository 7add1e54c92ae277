/* t/membership/test_whole.c: runs simulated nodes (whole.h) through faults (faults.h), and judges
 * what their clients see (judge.h).
 *
 *	[SEED=first] [TRACE=key] test_whole [ROUNDS [NAME...]]
 *
 * Round N has the seed SEED + N. It draws the options of a cluster and one fault, or two that follow
 * each other; two of three faults overlap with another. A NAME is one of these:
 *
 *	a family of faults   only the named families happen
 *	a variant            every round has this option; "no-" in front means that none has
 *	a scenario           every round plays it instead of random faults
 *
 * Without arguments, each scenario is played as well. TRACE prints the logs of the nodes, and with the
 * number of a key also its requests and items. A round that fails prints its story to stderr, and
 * the violation and the command that repeats it to stdout.
 */
#include <ftw.h>
#include <limits.h>
#include <malloc.h>
#include <sys/mman.h>
#include <sys/personality.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "t/lib/rounds.h"
#include "t/membership/faults.h"

#define ROUNDS           UNLESS_SANITIZED(SIZED(20u, 100u), SIZED(4u, 30u))
#define STRUCTURE_ROUNDS UNLESS_SANITIZED(SIZED(8u, 15u), SIZED(2u, 15u))
#define HOT_KEY_ROUNDS   UNLESS_SANITIZED(SIZED(5u, 10u), SIZED(2u, 10u))
#define JOURNAL_ROUNDS   UNLESS_SANITIZED(SIZED(8u, 15u), SIZED(2u, 10u))
#define QUEUE_ROUNDS     UNLESS_SANITIZED(SIZED(4u, 20u), SIZED(1u, 4u))
#define DURABLE_ROUNDS   UNLESS_SANITIZED(SIZED(10u, 20u), SIZED(1u, 10u))
#define PARTIAL_ROUNDS   UNLESS_SANITIZED(SIZED(30u, 100u), SIZED(4u, 10u))
#define SLOTS_ROUNDS     UNLESS_SANITIZED(SIZED(6u, 20u), SIZED(1u, 4u))
#define LIST_ROUNDS      UNLESS_SANITIZED(SIZED(3u, 12u), SIZED(0u, 2u))
#define SCENARIO_ROUNDS  UNLESS_SANITIZED(SIZED(2u, 4u), SIZED(1u, 2u))

/* Rounds that share a process. A failure ends the process, and the next one goes on behind it. */
#define BATCH 200u

/* A batch that takes so many seconds of CPU time is in an endless loop. */
#define BATCH_SECONDS 600u

enum variant {
	STATE_DIR,
	MEMORY_FILE,
	REFUSE,
	SMALL_MEMORY,
	NO_EVICTION,
	REPLICAS_0,
	REPLICAS_2,
	N_FAILURES,
	STRUCTURES,
	HOT_KEYS,
	JOURNAL,
	SLOW_RESYNC,
	QUEUES,
	DURABLE,
	DURABLE_SECOND,
	SINGLE,
	SLOTS,
	LARGE_LIST,
	CEILING,
	PARTIAL,
	SWITCH,
	PINS,
	CONVOYS
};

static const struct {
	const char *name;
	unsigned percent; /* of the rounds */
} variants[] = {
    [STATE_DIR] = {"state-dir", 60},
    [MEMORY_FILE] = {"memory-file", 35},
    [REFUSE] = {"refuse", 50},
    [SMALL_MEMORY] = {"small-memory", 5},
    [NO_EVICTION] = {"no-eviction", 4},
    [REPLICAS_0] = {"replicas-0", 8},
    [REPLICAS_2] = {"replicas-2", 25},
    [N_FAILURES] = {"n-failures", 0}, /* a stricter judge: see judge_history.h */
    [STRUCTURES] = {"structures", 0},
    [HOT_KEYS] = {"hot-keys", 0},
    [JOURNAL] = {"journal", 0},
    [SLOW_RESYNC] = {"slow-resync", 0},
    [QUEUES] = {"queues", 0},
    [DURABLE] = {"durable", 0},
    [DURABLE_SECOND] = {"durable-second", 0},
    [SINGLE] = {"single", 0},
    [SLOTS] = {"slots", 0},
    [LARGE_LIST] = {"large-list", 0},
    [CEILING] = {"ceiling", 50}, /* of the durable rounds with small memory */
    [PARTIAL] = {"partial", 0},
    [SWITCH] = {"switch", 0},
    [PINS] = {"pins", 0},
    [CONVOYS] = {"convoys", 0},
};

/* What the command line asks for. The sets have a bit for each row of their table. */
struct plan {
	unsigned families, always, never;
	const struct scenario *scenario;
	char names[512];
};

/* Shared with the processes that run the rounds. */
struct totals {
	uint64_t seed; /* of the round that runs */
	uint64_t rounds, violations, answers, errors, simulated, partial_rounds, short_scans;
	uint64_t faults[FAMILIES_MAX], excepted[HISTORY_NO_EXCEPTION];
};

static struct totals *totals;
static char directory[128];

/* ---------------------------------------------------------------- a round */

static bool
draw_variant(const struct plan *p, struct random_state *r, enum variant v)
{
	bool drawn = random_below(r, 100) < variants[v].percent;

	return (drawn || (p->always >> v & 1)) && !(p->never >> v & 1);
}

static struct whole_options
draw_options(const struct plan *p, struct random_state *r)
{
	static const unsigned counts[] = {3, 3, 3, 4, 5};
	struct whole_options o = {.count = counts[random_below(r, 5)]};

	o.replicas = draw_variant(p, r, REPLICAS_2) ? 2 : 1;
	if (draw_variant(p, r, REPLICAS_0) && !(p->always >> REPLICAS_2 & 1))
		o.replicas = 0;
	o.state_dir = draw_variant(p, r, STATE_DIR);
	o.memory_file = draw_variant(p, r, MEMORY_FILE);
	o.refuses = draw_variant(p, r, REFUSE);
	o.no_eviction = draw_variant(p, r, NO_EVICTION);
	if (draw_variant(p, r, SMALL_MEMORY) || o.no_eviction)
		o.small_memory = 1 + (unsigned)random_below(r, (1u << o.count) - 1);
	return o;
}

/* Returns NULL if the plan has no family that suits. */
static const struct family *
draw_family(const struct plan *p, struct round *r, bool overlaps)
{
	const struct family *drawn = NULL;
	unsigned weights = 0;

	for (const struct family *f = families; f->name != NULL; f++) {
		if ((p->families != 0 && !(p->families >> (f - families) & 1)) ||
		    (overlaps && !f->overlaps) || (f->needs_durable && !r->all.options.durable) ||
		    (f->needs_list && !r->all.options.large_list) ||
		    (f->needs_votes && r->all.options.replicas == 0))
			continue;
		weights += f->weight;
		if (random_below(&r->all.r, weights) < f->weight)
			drawn = f;
	}
	return drawn;
}

static void
play_faults(const struct plan *p, struct round *r)
{
	unsigned count = random_below(&r->all.r, 4) == 0 ? 2 : 1;
	const struct family *f;

	if (r->all.options.small_memory != 0) {
		act_fill_memory(r, JUDGE_ANY_NODE);
		r->judge.large = 70;
	}
	if (r->all.options.large_list)
		judge_list_begin(&r->judge);
	/* The first fault comes before, during or after the operator's job. */
	if (r->all.options.switches || r->all.options.pins) {
		judge_placement_schedule(&r->judge, (unsigned)random_below(&r->all.r, 600));
		judge_run(&r->judge, random_below(&r->all.r, 1500));
	}
	while (count-- > 0 && (f = draw_family(p, r, false)) != NULL) {
		r->overlap = random_below(&r->all.r, 3) > 0 ? draw_family(p, r, true) : NULL;
		r->faults = 0;
		fault_happen(r, f);
		judge_settle(&r->judge);
	}
}

static bool
has_bootstrapped(const struct whole *a)
{
	for (unsigned i = 0; i < a->options.count; i++)
		if (!a->nodes[i].ready ||
		    (a->options.replicas > 0 && !votes_rule(a->nodes[i].cluster)))
			return false;
	return true;
}

/* Sets all keys. No write may fail because of the first vote. */
static void
bootstrap(struct round *r)
{
	act_await_ready(r, all_nodes(r), JUDGE_WRITABLE_MS);
	judge_insist(&r->judge, JUDGE_ANY_NODE, JUDGE_HOT, JUDGE_SET_PLAIN,
	    r->all.options.durable ? JUDGE_WRITABLE_MS : 0);
	while (!has_bootstrapped(&r->all)) {
		if (r->all.now > 10 * SECOND)
			judge_fail(
			    &r->judge, JUDGE_KEYS, "unsettled: the nodes do not begin to vote");
		judge_run(&r->judge, 20);
	}
	judge_insist(&r->judge, JUDGE_ANY_NODE, JUDGE_ALL, JUDGE_SET, JUDGE_WRITABLE_MS);
	r->judge.rests = false;
	if (r->all.options.durable)
		judge_await_calm(&r->judge);
	judge_run(&r->judge, 20 + random_below(&r->all.r, 200));
}

static void
make_durable(struct whole_options *o, const struct plan *p, struct random_state *r)
{
	o->sync_second |= p->always >> DURABLE_SECOND & 1;
	o->convoys = (p->always >> CONVOYS & 1) && !o->sync_second;
	o->short_sleeps |= o->convoys;
	o->queues |= o->convoys || (p->always >> QUEUES & 1);
	o->structures |= o->queues;
	o->small_memory = o->queues ? 0 : o->small_memory;
	o->durable |= o->sync_second || o->queues || (p->always >> DURABLE & 1);
	if (!o->durable)
		return;
	o->journal = o->refuses = true;
	o->replicas += o->replicas == 0;
	o->no_eviction = o->small_memory != 0;
	o->slow_resync |= random_below(r, 4) == 0 && !(p->never >> SLOW_RESYNC & 1);
	o->slow_resync &= !o->fast_resync;
	o->ceiling = o->no_eviction && p->scenario == NULL &&
	    draw_variant(p, &(struct random_state){r->state}, CEILING);
}

/* In half of the rounds, copying a full node takes 2 to 8 s. */
static void
make_large_list(struct whole_options *o, struct random_state *r)
{
	o->large_list = o->ceiling = o->structures = o->no_eviction = true;
	o->small_memory = 0;
	o->slow_resync = false;
	o->backlog = (size_t)64 << 10 << random_below(r, 5);
	if (random_below(r, 2) == 0)
		o->refill_rate = WHOLE_LIST_MEMORY / (2 + random_below(r, 7));
}

static void
run_round(const struct plan *p, uint64_t seed)
{
	static struct round r;
	struct random_state random = {seed};
	struct whole_options o;

	random.state = random_next(&random);
	o = p->scenario != NULL ? p->scenario->options : draw_options(p, &random);
	/* Few points are quick, and give each round another ring. */
	o.ring_points = 8 + (unsigned)random_below(&random, 16);
	o.switches |= p->always >> SWITCH & 1;
	o.pins = p->always >> PINS & 1;
	o.replicas += (o.switches || o.pins) && o.replicas == 0;
	o.single |= o.switches || (p->always >> SINGLE & 1);
	o.slots = p->always >> SLOTS & 1;
	o.directory = directory;
	o.structures |= p->always >> STRUCTURES & 1;
	o.hot_keys = p->always >> HOT_KEYS & 1;
	o.journal |= p->always >> JOURNAL & 1;
	o.durable |= p->always >> LARGE_LIST & 1;
	make_durable(&o, p, &random);
	if ((p->always >> LARGE_LIST & 1) && p->scenario == NULL)
		make_large_list(&o, &random);
	o.partial |= p->always >> PARTIAL & 1;
	if ((p->always >> PARTIAL & 1) && o.backlog == 0 && random_below(&random, 4) > 0)
		o.backlog = (size_t)256 << 10;
	o.memory_file &= !o.journal;
	o.slow_resync |= p->always >> SLOW_RESYNC & 1;
	r.counts = totals->faults;
	whole_begin(&r.all, &o, random);
	whole_note(&r.all, "seed %" PRIu64 ": %u nodes, --replicas=%u%s%s%s%s%s%s", seed, o.count,
	    o.replicas, o.state_dir ? " --state-dir" : "", o.memory_file ? " -e" : "",
	    o.durable       ? " --durable"
		: o.journal ? " --data-dir --sync=always"
			    : "",
	    o.refuses ? " --minority=refuse" : "", o.small_memory ? " -m 1" : "",
	    o.ceiling           ? " -M --memory-ceiling=32"
		: o.no_eviction ? " -M"
				: "");
	judge_begin(&r.judge, &r.all);
	r.judge.history.n_failures = p->always >> N_FAILURES & 1;
	bootstrap(&r);
	if (p->scenario != NULL) {
		p->scenario->play(&r);
		judge_settle(&r.judge);
	} else {
		play_faults(p, &r);
	}
	totals->answers += r.judge.answers;
	totals->errors += r.judge.errors;
	totals->simulated += r.all.now;
	totals->partial_rounds += r.all.partial_rounds;
	totals->short_scans += r.all.short_scans;
	for (unsigned i = 0; i < HISTORY_NO_EXCEPTION; i++)
		totals->excepted[i] += r.judge.history.excepted[i];
	judge_end(&r.judge);
	whole_end(&r.all);
}

/* ---------------------------------------------------------------- many rounds */

static _Noreturn void
run_batch(const struct plan *p, uint64_t first, uint64_t count)
{
	const struct rlimit limit = {BATCH_SECONDS, BATCH_SECONDS};

	(void)setrlimit(RLIMIT_CPU, &limit);
	for (uint64_t i = 0; i < count; i++) {
		totals->seed = first + i;
		totals->rounds++;
		run_round(p, first + i);
	}
	exit(EXIT_SUCCESS);
}

static void
run_rounds(const struct plan *p, uint64_t seed, uint64_t count)
{
	while (count > 0) {
		int status = 0;
		pid_t child;

		(void)fflush(stdout);
		if ((child = fork()) == 0)
			run_batch(p, seed, count < BATCH ? count : BATCH);
		ASSERT(child > 0 && waitpid(child, &status, 0) == child);
		if (status != 0) {
			totals->violations++;
			printf("%s: SEED=%" PRIu64 " test_whole 1%s\n",
			    WIFEXITED(status) && WEXITSTATUS(status) == JUDGE_VIOLATION ? "failed"
											: "crashed",
			    totals->seed, p->names);
			/* Earlier rounds change the addresses, of which some hashes are made. */
			if (totals->seed != seed)
				printf("    with its batch: SEED=%" PRIu64 " test_whole %" PRIu64
				       "%s\n",
				    seed, totals->seed + 1 - seed, p->names);
		}
		count -= totals->seed + 1 - seed;
		seed = totals->seed + 1;
	}
}

static void
print_totals(void)
{
	static const char *const exceptions[] = {
#define EXCEPTION(symbol, name) name,
	    HISTORY_EXCEPTIONS(EXCEPTION)
#undef EXCEPTION
	};

	printf("seeds=%" PRIu64 " violations=%" PRIu64 " answers=%" PRIu64 " errors=%" PRIu64
	       " simulated-seconds=%" PRIu64 " partial-resyncs=%" PRIu64 " short-scans=%" PRIu64
	       " faults:",
	    totals->rounds, totals->violations, totals->answers, totals->errors,
	    totals->simulated / SECOND, totals->partial_rounds, totals->short_scans);
	for (const struct family *f = families; f->name != NULL; f++)
		printf(" %s=%" PRIu64, f->name, totals->faults[f - families]);
	printf(" stale-by-exception:");
	for (unsigned i = 0; i < HISTORY_NO_EXCEPTION; i++)
		printf(" %s=%" PRIu64, exceptions[i], totals->excepted[i]);
	printf("\n");
}

/* ---------------------------------------------------------------- the command line */

/* False if nothing has that name. */
static bool
plan_add(struct plan *p, const char *name)
{
	const struct plan before = *p;
	size_t used = strlen(p->names);

	for (const struct family *f = families; f->name != NULL; f++)
		p->families |= (unsigned)(strcmp(name, f->name) == 0) << (f - families);
	for (unsigned v = 0; v < sizeof(variants) / sizeof(variants[0]); v++) {
		p->always |= (unsigned)(strcmp(name, variants[v].name) == 0) << v;
		if (strncmp(name, "no-", 3) == 0 && strcmp(name + 3, variants[v].name) == 0)
			p->never |= 1u << v;
	}
	for (const struct scenario *s = scenarios; s->name != NULL; s++)
		if (strcmp(name, s->name) == 0)
			p->scenario = s;
	(void)snprintf(p->names + used, sizeof(p->names) - used, " %s", name);
	return p->families != before.families || p->always != before.always ||
	    p->never != before.never || p->scenario != before.scenario;
}

static int
usage(const char *name)
{
	(void)fprintf(stderr, "unknown or repeated name '%s'\nfamilies:", name);
	for (const struct family *f = families; f->name != NULL; f++)
		(void)fprintf(stderr, " %s", f->name);
	(void)fprintf(stderr, "\nvariants, also with no- in front:");
	for (unsigned v = 0; v < sizeof(variants) / sizeof(variants[0]); v++)
		(void)fprintf(stderr, " %s", variants[v].name);
	(void)fprintf(stderr, "\nscenarios:");
	for (const struct scenario *s = scenarios; s->name != NULL; s++)
		(void)fprintf(stderr, " %s", s->name);
	(void)fprintf(stderr, "\n");
	return 2;
}

/* Rounds with a timing that few seeds have. "" stands for random faults. */
static const struct {
	const char *scenario;
	uint64_t seed;
} rare[] = {
    {"last-nodes-stop", 28}, /* a write and a read arrive after the links have closed */
    {"last-nodes-stop", 39},
    {"links-in-turn", 16},   /* the replica always asks for its lease just before the primary */
    {"general-freeze", 196}, /* two voters resume well before the other nodes */
    {"", 6988},              /* a multi-get behind a delete is refused because of its other key */
    {"", 7112},              /* re-replication would move a range away from its temporary primary */
    {"", 10970},             /* a delete from a forgotten epoch arrives late */
    {"", 31515},             /* a relay is paused */
    {"", 51128},             /* the refill of a restarted primary overflows its backlog */
    {"", 90951},             /* a relay is partitioned from the primary */
};

/* NAMES are those of the command line. */
static void
run_named(const char *names, uint64_t seed, uint64_t count)
{
	struct plan p = {0};
	char copy[sizeof(p.names)], *rest = copy;

	(void)snprintf(copy, sizeof(copy), "%s", names);
	while (rest != NULL)
		ASSERT(plan_add(&p, strsep(&rest, " ")));
	run_rounds(&p, seed, count);
}

/* Seeds that have found faults of logic. */
static void
run_found_seeds(const struct plan *durable, const struct plan *second)
{
	const struct plan refills = {
	    .always = 1u << JOURNAL | 1u << SLOW_RESYNC, .names = " journal slow-resync"};
	const struct plan single = {
	    .always = 1u << STRUCTURES | 1u << SINGLE, .names = " structures single"};

	run_named("queues toggle", 19, 1); /* a gap is closed while the mode is off */
	/* No write follows the last one that an old copy of a journal lacks. */
	run_rounds(durable, 206263, 1);
	/* A replica is reported as behind, catches up, and then its primary's disk is lost. */
	run_rounds(durable, 205994, 1);
	/* The voters are still deciding a failover when a partition ends. */
	run_rounds(durable, 1012438, 1);
	/* A node stops while its disk and that of a replica fail. */
	run_rounds(second, 302341, 1);
	/* A full replica succeeds a primary whose disk is lost. */
	run_named("durable-second ceiling", 300606, 1);
	/* One voter has voted for a failback that a crashed primary can no longer release. */
	run_rounds(second, 2000534, 1);
	/* While a restarted primary is refilled, another replica fails back; the primary fails over. */
	run_rounds(&refills, 2895134059, 1);
	run_rounds(&refills, 2895134419, 1);
	/* A replica without room for its copies is asked while the primary restarts. */
	run_rounds(&refills, 4211608637, 1);
	/* All nodes crash, and the second replica's journal lacks a delete. */
	run_rounds(&refills, 635933144, 1);
	/* A restarted primary is refilled by a replica that has just restarted too. */
	run_rounds(&refills, 635931496, 1);
	/* A machine fails for longer than --failover-grace while its keys are re-replicated. */
	run_rounds(&refills, 635932887, 1);
	/* A job drains a node just after its stand-in has copied, and then another node dies. */
	run_rounds(&refills, 1299045580, 1);
	/* A node stops again before it has resumed from its memory file. */
	run_rounds(&single, 1871031234, 1);
	/* A node dies during its removal, and a full node cannot copy its items. */
	run_named("durable no-ceiling", 11252, 1);
	/* A primary dies just after its replica has refused a write; so do all nodes. */
	run_named("durable no-eviction no-ceiling death", 7030, 1);
	run_named("durable no-eviction no-ceiling death", 7001, 1);
	/* All nodes crash while the replica lacks a pop, and copies are slow. */
	run_named("large-list single list-crash", 4, 1);
	/* All nodes crash during a move, and the primary of a key stays down. */
	run_named("pins queues slots", 810073458, 1);
}

static void
run_memory_rounds(void)
{
	run_named("durable no-eviction ceiling", 1, QUEUE_ROUNDS);
	run_named("large-list single list-holder limits low-ceiling", 102, LIST_ROUNDS);
}

static void
run_partial_rounds(void)
{
	run_named("partial pause partition drain", 1, PARTIAL_ROUNDS);
	run_named("partial structures replicas-2", 1, PARTIAL_ROUNDS);
	/* A primary fails over with writes that it has not sent. */
	run_named("partial pause partition dead-link", 41, 1);
	/* A gap waits for a resync that a full node defers until the failback. */
	run_named(
	    "partial replicas-2 small-memory pause partition dead-link overflow drain", 2348, 1);
	/* A node fetches what the primaries lack from replicas whose resync is deferred. */
	run_named("partial", 112403, 1);
	ASSERT(totals->partial_rounds > 0 && totals->short_scans > 0);
}

/* The run of `make check`, with the same seeds each time. */
static void
run_placement_rounds(void)
{
	static const struct plan plans[] = {
	    {.always = 1u << SWITCH | 1u << STRUCTURES, .names = " switch structures"},
	    {.always = 1u << SWITCH | 1u << QUEUES, .names = " switch queues"},
	    {.always = 1u << PINS, .names = " pins"},
	};

	for (size_t i = 0; i < sizeof(plans) / sizeof(plans[0]); i++)
		run_rounds(&plans[i], 1, SLOTS_ROUNDS);
}

static void
run_default(void)
{
	const struct plan durable = {.always = 1u << DURABLE, .names = " durable"};
	const struct plan second = {.always = 1u << DURABLE_SECOND, .names = " durable-second"};
	const size_t rare_count = sizeof(rare) / sizeof(rare[0]);
	const struct plan everything = {0};

	for (const struct scenario *s = scenarios; s->name != NULL; s++) {
		struct plan p = {0};

		(void)plan_add(&p, s->name);
		run_rounds(&p, 1, SCENARIO_ROUNDS);
	}
	for (size_t i = 0; i < UNLESS_SANITIZED(rare_count, SIZED(2, rare_count)); i++) {
		struct plan p = {0};

		(void)plan_add(&p, rare[i].scenario);
		run_rounds(&p, rare[i].seed, 1);
	}
	if (UNLESS_SANITIZED(true, is_full_form()))
		run_found_seeds(&durable, &second);
	run_rounds(&everything, 1, ROUNDS);
	run_rounds(&(struct plan){.always = 1u << QUEUES, .names = " queues"}, 1, QUEUE_ROUNDS);
	run_rounds(&(struct plan){.always = 1u << STRUCTURES, .names = " structures"}, 1,
	    STRUCTURE_ROUNDS);
	run_rounds(
	    &(struct plan){.always = 1u << HOT_KEYS, .names = " hot-keys"}, 1, HOT_KEY_ROUNDS);
	run_rounds(&(struct plan){.always = 1u << JOURNAL, .names = " journal"}, 1, JOURNAL_ROUNDS);
	run_rounds(&(struct plan){.always = 1u << SINGLE | 1u << QUEUES, .names = " single queues"},
	    1, QUEUE_ROUNDS);
	run_rounds(
	    &(struct plan){.always = 1u << SLOTS | 1u << STRUCTURES, .names = " slots structures"},
	    1, SLOTS_ROUNDS);
	run_placement_rounds();
	run_partial_rounds();
	run_rounds(&durable, 1, DURABLE_ROUNDS);
	run_rounds(&second, 1 + DURABLE_ROUNDS, DURABLE_ROUNDS);
	run_memory_rounds();
	run_named("convoys", 1, QUEUE_ROUNDS);
}

/* ---------------------------------------------------------------- the process */

static void
make_directory(void)
{
	(void)snprintf(directory, sizeof(directory), "%s/test_whole.XXXXXX",
	    access("/dev/shm", W_OK) == 0 ? "/dev/shm" : "/tmp");
	ASSERT(mkdtemp(directory) != NULL);
}

static int
remove_file(const char *path, const struct stat *info, int kind, struct FTW *place)
{
	(void)info;
	(void)kind;
	(void)place;
	return remove(path);
}

int
main(int argc, char **argv)
{
	int flags = personality(UINT_MAX);
	struct random_state first;
	struct plan plan = {0};

	/* Some hashes are of addresses, which must be the same each time. */
	if (flags >= 0 && !(flags & ADDR_NO_RANDOMIZE) &&
	    personality((unsigned long)flags | ADDR_NO_RANDOMIZE) >= 0)
		(void)execv("/proc/self/exe", argv);
	for (int i = 2; i < argc; i++)
		if (!plan_add(&plan, argv[i]))
			return usage(argv[i]);
	/* Nodes that start reuse the memory of those that have ended, without page faults. */
	(void)mallopt(M_MMAP_THRESHOLD, 32 << 20);
	(void)mallopt(M_TRIM_THRESHOLD, 1 << 30);
	totals =
	    mmap(NULL, sizeof(*totals), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	ASSERT(totals != MAP_FAILED);
	make_directory();
	if (argc > 1) {
		random_init(&first);
		run_rounds(&plan, first.state, strtoull(argv[1], NULL, 10));
	} else {
		run_default();
	}
	(void)nftw(directory, remove_file, 4, FTW_DEPTH | FTW_PHYS);
	print_totals();
	return totals->violations == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
