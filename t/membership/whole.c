/* t/membership/whole.c: the time of a simulation, and what is done to its nodes from outside. See
 * whole.h. */
#include "t/membership/whole.h"

#include "server/replicate/lacks.h"
#include "server/replicate/refill.h"
#include "server/replicate/state.h"

#include <stdarg.h>
#include <stdio.h>

#include "server/replicate/state.h"
#include "t/membership/whole_wrap.h"

struct whole *world;

/* ---------------------------------------------------------------- the story */

void
whole_note(struct whole *a, const char *format, ...)
{
	char line[1200];
	int n = snprintf(line, sizeof(line), "%6" PRIu64 " ms  ", a->now / MILLISECOND);
	va_list args;

	va_start(args, format);
	(void)vsnprintf(line + n, sizeof(line) - (size_t)n, format, args);
	va_end(args);
	if (a->traces) {
		(void)fprintf(stderr, "%s\n", line);
		return;
	}
	answer_add(&a->story, line, strlen(line));
	answer_add(&a->story, "\n", 1);
}

/* Writes T like "epoch 7: a +~b c", with the marks of cluster/topology.h. */
static const char *
describe(const struct topology *t)
{
	static char text[64];
	int n = snprintf(text, sizeof(text), "epoch %" PRIu64 ":", topology_epoch(t));

	for (unsigned i = 0; i < topology_count(t); i++)
		n += snprintf(text + n, sizeof(text) - (size_t)n, " %s%s%c",
		    topology_node(t, i)->awaited        ? "?"
			: topology_node(t, i)->replaced ? "+"
							: "",
		    topology_node(t, i)->eligible ? "" : "~", topology_node_name(t, i).ptr[0]);
	return text;
}

static void
print_due_resyncs(const struct whole_node *n)
{
	const struct replicate_worker *w = n->m.worker->cluster->replicate;

	for (unsigned i = 0; i < w->placement.count; i++) {
		const struct replicate_peer *p =
		    w->outgoing[i] != NULL ? w->outgoing[i]->peer : NULL;

		if (p == NULL || p->compared == w->placement.epoch)
			continue;
		(void)fprintf(stderr, "    a resync with %c is due: %" PRIu64 " rounds%s%s%s%s%s\n",
		    topology_node_name(w->placement.topology, i).ptr[0], p->rounds,
		    lacks_has_gap(p) ? ", a gap" : "",
		    lacks_trust(p) != SOURCE_CURRENT ? ", a doubt" : "",
		    p->learner_rank != 0 ? ", as a learner" : "",
		    p->left_to_others ? ", items left to other nodes" : "",
		    refill_holds_round(w->outgoing[i]) ? ", held back" : "");
	}
}

void
whole_print(const struct whole *a)
{
	static const char *const phases[] = {
	    "is down", "meets its peers", "waits for items", "serves", "leaves", "drains"};

	if (a->story.len > 0)
		(void)fwrite(a->story.bytes, 1, a->story.len, stderr);
	for (unsigned i = 0; i < a->options.count; i++) {
		const struct whole_node *n = &a->nodes[i];

		(void)fprintf(stderr, "%s %s", n->name, phases[n->phase]);
		if (n->phase != WHOLE_DOWN)
			(void)fprintf(stderr, "%s%s%s, hears %u of %u voters, %s",
			    whole_is_running(n) ? "" : ", is paused",
			    n->ready ? "" : ", is not ready",
			    n->m.worker->cluster->standing == CLUSTER_ANSWERS ? ""
									      : ", has no lease",
			    n->page.voters_heard, n->page.voters, describe(n->cluster->topology));
		(void)fprintf(stderr, "\n");
		if (n->phase != WHOLE_DOWN)
			print_due_resyncs(n);
	}
}

/* ---------------------------------------------------------------- time */

static uint64_t
earlier(uint64_t one, uint64_t other)
{
	return one < other ? one : other;
}

static uint64_t
node_due(const struct whole_node *n)
{
	uint64_t due = earlier(n->worker_due, n->maintenance_due);

	if (n->phase == WHOLE_DOWN)
		return whole_keeper_due(n);
	due = earlier(due, earlier(n->thread_due, whole_journal_due(n)));
	return earlier(due > n->paused ? due : n->paused, whole_keeper_due(n));
}

static void
run_keepers_and_workers(struct whole *a)
{
	whole_deliver(a);
	for (unsigned i = 0; i < a->options.count; i++)
		if (whole_keeper_due(&a->nodes[i]) <= a->now)
			whole_keeper_run(&a->nodes[i]);
	for (unsigned i = 0; i < a->options.count; i++)
		if (a->nodes[i].worker_due <= a->now && whole_is_running(&a->nodes[i]))
			whole_worker_run(&a->nodes[i]);
	replicate_current = NULL;
	a->skips_pauses = true;
	for (unsigned i = 0; i < a->options.count; i++)
		if (whole_is_running(&a->nodes[i]) && whole_journal_due(&a->nodes[i]) <= a->now)
			whole_journal_run(&a->nodes[i]);
	a->skips_pauses = false;
}

/* A cluster thread waits for its worker. */
WRAP(int, nanosleep, (const struct timespec *wanted, struct timespec *left))
{
	struct whole_node *n = world->current;

	(void)left;
	if (world->skips_pauses)
		return 0;
	ASSERT(!world->sleeping);
	world->sleeping = true;
	if (world->options.short_sleeps)
		world->now += (uint64_t)wanted->tv_nsec + random_below(&world->r, MILLISECOND / 4);
	else
		world->now += MILLISECOND;
	run_keepers_and_workers(world);
	world->sleeping = false;
	world->current = n;
	return 0;
}

static void
run_threads(struct whole_node *n)
{
	uint64_t epoch = topology_epoch(n->cluster->topology);

	world->current = n;
	replicate_current = NULL;
	if (n->thread_due <= world->now && n->phase != WHOLE_DRAINS) {
		whole_events_run(n);
		whole_sessions_run(n);
	}
	if (topology_epoch(n->cluster->topology) != epoch)
		whole_note(world, "    %s has %s", n->name, describe(n->cluster->topology));
	whole_process_run(n);
}

void
whole_step(struct whole *a, uint64_t limit)
{
	uint64_t next = a->mail != NULL ? earlier(a->mail->due, limit) : limit;

	for (unsigned i = 0; i < a->options.count; i++)
		next = earlier(next, node_due(&a->nodes[i]));
	ASSERT(next != NEVER);
	next = (next + MILLISECOND - 1) / MILLISECOND * MILLISECOND;
	a->now = next > a->now ? next : a->now + MILLISECOND;
	run_keepers_and_workers(a);
	for (unsigned i = 0; i < a->options.count; i++) {
		struct whole_node *n = &a->nodes[i];

		if (whole_is_running(n) && n->part == WHOLE_WAITS &&
		    (n->phase != WHOLE_SERVES ||
			earlier(n->thread_due, n->maintenance_due) <= a->now))
			run_threads(n);
	}
}

/* ---------------------------------------------------------------- life */

static void
machine_begin(struct whole *a, unsigned index)
{
	struct whole_node *n = &a->nodes[index];

	n->all = a;
	n->index = index;
	n->name[0] = (char)('a' + index);
	n->boot = 1000 * SECOND + random_below(&a->r, 1000000) * MILLISECOND;
	n->rate = random_below(&a->r, MILLISECOND / 100);
	n->memory = (size_t)(a->options.small_memory >> index & 1 ? 1 : 4) << 20;
	n->memory *= a->options.queues ? 4 : 1;
	if (a->options.large_list)
		n->memory = WHOLE_LIST_MEMORY;
	if (a->options.ceiling)
		n->ceiling = WHOLE_AMPLE_CEILING;
	(void)snprintf(
	    n->memory_file, sizeof(n->memory_file), "%s/%c", a->options.directory, n->name[0]);
	TAILQ_INIT(&n->sessions);
	whole_lose_memory_file(a, index);
}

void
whole_begin(struct whole *a, const struct whole_options *options, struct random_state r)
{
	memset(a, 0, sizeof(*a));
	a->options = *options;
	a->r = r;
	a->delay = MILLISECOND;
	a->traces = getenv("TRACE") != NULL;
	world = a;
	store_thread_join();
	for (unsigned i = 0; i < options->count; i++)
		machine_begin(a, i);
	for (unsigned i = 0; i < options->count; i++)
		whole_start(a, i);
}

void
whole_end(struct whole *a)
{
	for (unsigned i = 0; i < a->options.count; i++) {
		whole_kill(a, i, true);
		whole_lose_vote_file(a, i);
		whole_descriptors_free(&a->nodes[i]);
		sim_disk_fini(&a->nodes[i].disk);
	}
	whole_mail_free(&a->mail);
	answer_free(&a->story);
	store_thread_leave();
	world = NULL;
}

/* ---------------------------------------------------------------- faults */

void
whole_pause(
    struct whole *a, unsigned node, bool machine, enum whole_part part, uint64_t milliseconds)
{
	static const char *const parts[] = {"", ", before it executes", ", before it answers"};
	struct whole_node *n = &a->nodes[node];

	whole_note(a, "%s is paused%s%s", n->name, machine ? " with its keeper" : "", parts[part]);
	if (machine)
		n->keeper_paused = a->now + milliseconds * MILLISECOND;
	n->pause_at = part;
	if (part != WHOLE_WAITS)
		n->pause_for = milliseconds * MILLISECOND;
	else
		n->paused = a->now + milliseconds * MILLISECOND;
}

/* Bytes that were held up may arrive now. */
static void
wake_workers(struct whole *a)
{
	for (unsigned i = 0; i < a->options.count; i++)
		a->nodes[i].worker_due = 0;
}

void
whole_resume(struct whole *a, unsigned node)
{
	struct whole_node *n = &a->nodes[node];

	whole_note(a, "%s resumes", n->name);
	n->paused = n->keeper_paused = n->pause_for = 0;
	wake_workers(a);
}

void
whole_block(struct whole *a, unsigned from, unsigned to, bool blocked)
{
	ASSERT(blocked || a->blocked[from][to] > 0);
	if (a->blocked[from][to] == 0)
		a->blocked_since[from][to] = a->now;
	a->blocked[from][to] += blocked ? 1 : -1u;
	wake_workers(a);
}

/* ---------------------------------------------------------------- operators */

void
whole_mark(struct whole *a, unsigned node, unsigned marked, bool eligible)
{
	struct topology *next;
	unsigned index;

	if (a->nodes[node].phase == WHOLE_DOWN ||
	    !topology_find_id(a->nodes[node].cluster->topology, a->nodes[marked].id, &index) ||
	    topology_with_mark(&next, a->nodes[node].cluster->topology, index, eligible) !=
		TOPOLOGY_OK)
		return;
	whole_note(a, "an operator asks for %s", describe(next));
	for (unsigned i = 0; i < a->options.count; i++)
		if (a->nodes[i].phase != WHOLE_DOWN && (i == node || random_below(&a->r, 2) == 0))
			membership_thread_offer(
			    a->nodes[i].cluster->thread, 0, topology_encode(next));
	topology_free(&next);
}

void
whole_ask_for_job(struct whole *a, unsigned node, struct slice body)
{
	if (a->nodes[node].phase == WHOLE_DOWN)
		return;
	whole_note(a, "an operator asks %c for the job %.*s", 'a' + node, (int)body.len, body.ptr);
	membership_thread_ask_for_job(a->nodes[node].cluster->thread, body);
}
