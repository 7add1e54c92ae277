/* t/membership/whole_keepers.c: the keepers of simulated nodes (whole.h), the mail between them,
 * and the files of their voters. */
#include <stdlib.h>
#include <string.h>

#include "t/membership/whole.h"
#include "t/membership/whole_wrap.h"

/* Mail gets through for this long after the opposite direction is blocked. */
#define UNACKNOWLEDGED (400 * MILLISECOND)

/* ---------------------------------------------------------------- mail between keepers */

static bool
happens(struct whole *a, unsigned percent)
{
	return percent > 0 && random_below(&a->r, 100) < percent;
}

static void
post(struct whole *a, unsigned from, unsigned to, const char *bytes, size_t size)
{
	mail_post(&a->mail, a->now + random_below(&a->r, a->delay + 1), from, to, bytes, size);
}

/* TCP stops sending soon after the acknowledgements stop. Keepers use a relay when their workers
 * do. */
static bool
passes(const struct whole *a, unsigned from, unsigned to)
{
	if (a->blocked[from][to] == 0 &&
	    (a->blocked[to][from] == 0 || a->now < a->blocked_since[to][from] + UNACKNOWLEDGED))
		return true;
	return whole_is_relayed(&a->nodes[from], to);
}

/* Keepers get their connections from their servers, after a handshake. */
static void
on_send(void *keeper, uint64_t node, const struct vote_message *m)
{
	static char bytes[VOTE_MESSAGE_MAX];
	struct whole_node *n = keeper;
	struct whole *a = n->all;

	for (unsigned i = 0; i < a->options.count; i++) {
		size_t size;

		if (a->nodes[i].id != node || !(n->met >> i & 1) || !passes(a, n->index, i) ||
		    happens(a, a->lost))
			continue;
		size = vote_message_encode(m, bytes);
		post(a, n->index, i, bytes, size);
		if (happens(a, a->twice))
			post(a, n->index, i, bytes, size);
	}
}

/* A paused keeper finds its mail when it resumes. */
void
whole_deliver(struct whole *a)
{
	static struct vote_message message;

	while (a->mail != NULL && a->mail->due <= a->now) {
		struct mail *m = a->mail;
		struct whole_node *n = &a->nodes[m->to];

		a->mail = m->next;
		if (n->keeper_runs && a->now < n->keeper_paused) {
			mail_post(&n->keeper_mail, 0, m->from, m->to, m->bytes, m->size);
		} else if (n->keeper_runs && (n->met >> m->from & 1)) {
			a->current = n;
			ASSERT(vote_message_decode(&message, slice_of(m->bytes, m->size)));
			agreement_take(
			    &n->keeper.agreement, a->nodes[m->from].id, &message, whole_clock(n));
			keeper_write_page(&n->keeper);
			(void)keeper_pace(&n->keeper);
		}
		free(m);
	}
}

/* ---------------------------------------------------------------- keepers */

static bool
on_save(void *keeper, const struct vote *vote)
{
	static char bytes[VOTE_FILE_MAX];
	struct whole_node *n = keeper;

	if (n->keeper_options.state_dir == NULL)
		return true;
	n->vote_file_size = vote_file_encode(vote, bytes);
	n->vote_file = realloc(n->vote_file, n->vote_file_size);
	ASSERT(n->vote_file != NULL);
	memcpy(n->vote_file, bytes, n->vote_file_size);
	return true;
}

/* As begin in server/keeper/process.c. */
static void
begin_agreement(struct whole_node *n)
{
	static struct agreement_caller caller;
	const struct keeper_options *o = &n->keeper_options;
	struct vote vote = {.id = random_next(&n->all->r) | 1};
	const struct agreement_options options = {.node = o->node,
	    .incarnation = o->incarnation,
	    .lease = o->lease,
	    .recover_wait = o->recover_wait,
	    .save_wait = o->save_wait,
	    .grace = o->grace,
	    .logs = o->logs,
	    .durable = o->durable,
	    .random = random_next(&n->all->r),
	    .caller = &caller,
	    .context = n};
	struct topology *list;

	caller = keeper_caller;
	caller.send = on_send;
	caller.save = on_save;
	if (n->vote_file != NULL)
		ASSERT(vote_file_decode(&vote, slice_of(n->vote_file, n->vote_file_size)));
	ASSERT(topology_decode(&list, o->list) == TOPOLOGY_OK);
	ASSERT(agreement_init(&n->keeper.agreement, &options, &vote, list, whole_clock(n)));
	topology_free(&list);
}

WRAP(bool, keeper_start, (struct keeper * k, const struct keeper_options *options))
{
	struct whole_node *n = world->current;

	memset(&n->page, 0, sizeof(n->page));
	*k = (struct keeper){.page = &n->page, .fd = whole_descriptor_new(n)};
	n->keeper_options = *options;
	n->keeper = (struct keeper_process){
	    .options = &n->keeper_options, .page = &n->page, .server = whole_descriptor_new(n)};
	whole_descriptor(k->fd)->peer = whole_descriptor(n->keeper.server);
	whole_descriptor(n->keeper.server)->peer = whole_descriptor(k->fd);
	begin_agreement(n);
	keeper_write_page(&n->keeper);
	n->keeper_runs = true;
	n->keeper_paused = 0;
	n->keeper.tick = (struct event *)(void *)&n->keeper_tick;
	return keeper_pace(&n->keeper);
}

WRAP(void, keeper_stop, (struct keeper * k))
{
	struct whole_descriptor *theirs = whole_descriptor(k->fd)->peer;

	theirs->ended = theirs->readable = true;
	*k = (struct keeper){.fd = -1};
}

void
whole_keeper_end(struct whole_node *n)
{
	if (!n->keeper_runs)
		return;
	agreement_fini(&n->keeper.agreement);
	free(n->keeper.follow);
	whole_mail_free(&n->keeper_mail);
	n->keeper_runs = false;
}

static void
hear_server(struct whole_node *n)
{
	static struct keeper_message m;
	struct keeper_process *k = &n->keeper;
	bool ended;
	int fd;

	while (keeper_receive(k->server, &m, &fd, &ended))
		keeper_take_message(k, &m, fd, whole_clock(n));
	whole_descriptor(k->server)->readable = false;
	if (ended)
		keeper_server_ended(k);
	keeper_write_page(k);
	(void)keeper_pace(k);
}

uint64_t
whole_keeper_due(const struct whole_node *n)
{
	uint64_t due;

	if (!n->keeper_runs)
		return NEVER;
	due = whole_descriptor(n->keeper.server)->readable ? 0 : n->keeper_tick.due;
	return due > n->keeper_paused ? due : n->keeper_paused;
}

void
whole_keeper_run(struct whole_node *n)
{
	struct keeper_process *k = &n->keeper;

	world->current = n;
	for (struct mail *m = n->keeper_mail; m != NULL; m = m->next)
		post(world, m->from, m->to, m->bytes, m->size);
	whole_mail_free(&n->keeper_mail);
	if (whole_descriptor(k->server)->readable)
		hear_server(n);
	if (world->now < n->keeper_tick.due)
		return;
	n->keeper_tick.due = world->now + n->keeper_tick.period;
	keeper_tick(k, whole_clock(n));
	(void)keeper_pace(k);
	if (keeper_is_done(k, whole_clock(n)))
		whole_keeper_end(n);
}
