/* server/membership/status/peer_view.c: see peer_view.h. */
#include "server/membership/status/peer_view.h"

#include <sys/param.h>

#include "base/assert.h"
#include "base/atomics.h"
#include "base/number.h"
#include "server/core/server.h"
#include "server/core/worker.h"
#include "server/link/cluster.h"
#include "server/settings/settings.h"

#define AGAIN_MS   200u
#define ANSWER_MAX 16384u

void
peer_viewer_init(struct peer_viewer *v)
{
	*v = (struct peer_viewer){.is_wanted = true};
	lock_init(&v->lock, LOCK_CLUSTER);
}

void
peer_viewer_fini(struct peer_viewer *v)
{
	ASSERT(v->calls.answers == NULL);
	lock_fini(&v->lock);
}

struct peer_view
peer_viewer_read(struct peer_viewer *v)
{
	struct peer_view view;

	lock_take(&v->lock);
	view = v->view;
	lock_release(&v->lock);
	return view;
}

static void
replace_view(struct peer_viewer *v, const struct peer_view *view)
{
	lock_take(&v->lock);
	v->view = *view;
	lock_release(&v->lock);
}

/* ---------------------------------------------------------------- answers */

static struct slice
text_of(struct slice lines, const char *name)
{
	while (lines.len > 0) {
		struct slice line = slice_take_until(&lines, '\n');

		if (slice_is(slice_take_until(&line, ' '), name))
			return line;
	}
	return SLICE_LITERAL("");
}

static uint64_t
number_of(struct slice lines, const char *name, uint64_t otherwise)
{
	uint64_t number;

	return number_parse_u64(text_of(lines, name), &number) ? number : otherwise;
}

static void
add_peer(struct peer_view *view, struct slice lines)
{
	const struct slice health = text_of(lines, "health");
	const uint64_t databases = number_of(lines, "databases", 0);
	const uint64_t used = number_of(lines, "used_databases", 0);

	view->answers++;
	view->has_healthy |= health.len == 0 || slice_is(health, health_name(HEALTH_OK)) ||
	    slice_is(health, health_name(HEALTH_WAITING));
	view->has_serving |= number_of(lines, "ready", 1) && !number_of(lines, "held_back", 0);
	view->has_fitting |= number_of(lines, "options_fit", 0) != 0;
	view->databases = MAX(view->databases, databases);
	view->used_databases = MAX(view->used_databases, used);
}

/* A peer that does not report what it may evict probably has this node's policy. */
static void
add_memory(struct peer_view *view, struct slice lines, const struct settings *s)
{
	const bool keeps_all = load_relaxed(&s->eviction) == STORE_EVICT_NONE;
	const uint64_t guess = keeps_all ? number_of(lines, "bytes", 0) : 0;
	const uint64_t bytes = number_of(lines, "unevictable_bytes", guess);
	const uint64_t limit = number_of(lines, "limit_maxbytes", 0);
	const uint64_t machine = number_of(lines, "machine_memory", 0);

	view->unevictable_bytes = MAX(view->unevictable_bytes, bytes);
	view->memory_limit = MAX(view->memory_limit, limit);
	view->machine_memory = MAX(view->machine_memory, machine);
}

static void
conclude(struct call_round *calls)
{
	struct peer_viewer *v = (struct peer_viewer *)calls;
	const struct worker *w = calls->worker;
	const struct topology *top = w->cluster->topology;
	const unsigned self = w->cluster->self;
	struct peer_view view = {.epoch = v->epoch, .has_all_primaries = true};

	for (unsigned i = 0; i < topology_count(top); i++) {
		const struct topology_node *node = topology_node(top, i);
		const struct node_answer *a = call_round_find(calls, node->id);

		if (a == NULL || a->error != OUTCOME_OK) {
			view.has_all_primaries &= i == self || !node->eligible || node->witness;
			continue;
		}
		add_peer(&view, buffer_bytes(&a->body));
		if (self != CLUSTER_NOT_LISTED && node->weight <= topology_node(top, self)->weight)
			add_memory(&view, buffer_bytes(&a->body), w->server->settings);
	}
	replace_view(v, &view);
	call_round_fini(calls);
}

/* ---------------------------------------------------------------- questions */

void
peer_viewer_tick(struct peer_viewer *v, struct worker *w)
{
	ASSERT(worker_is_own(w) && w->id == 0);
	if (v->calls.open > 0 || link_now(w) < v->due)
		return;
	v->due = link_now(w) + AGAIN_MS;
	v->epoch = topology_epoch(w->cluster->topology);
	v->calls =
	    (struct call_round){.done = conclude, .answer_limit = ANSWER_MAX, .skips_silent = true};
	if (!load_relaxed(&v->is_wanted) || !call_round_init(&v->calls, w)) {
		replace_view(v, &(struct peer_view){0});
		return;
	}
	for (unsigned i = 0; i < v->calls.count; i++) {
		struct link *l = link_to(w, i);

		if (l != NULL && link_answers(l))
			(void)call_round_ask(
			    &v->calls.answers[i], l, FRAME_STATS, 0, SLICE_LITERAL(""));
	}
	if (v->calls.open == 0)
		conclude(&v->calls);
}

void
peer_viewer_stop(struct peer_viewer *v)
{
	call_round_fini(&v->calls);
}
