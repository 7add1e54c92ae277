/* server/warm/thread.c: the thread that has all connections to the old pool. */
#include <event2/event.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/atomics.h"
#include "server/warm/impl.h"

#define HALF_MINUTE (30000u / WARM_TICK_MS)

void
warm_ring(struct warm *warm)
{
	/* This fails only if the counter is full, and then the thread is awake. */
	(void)eventfd_write(warm->bell_fd, 1);
}

/* Deletes the markers that a standalone server no longer needs. */
static void
begin_end(struct warm *warm)
{
	warm->ending = true;
	for (unsigned i = 0; warm->server->cluster == NULL && i < warm->count; i++) {
		struct warm_op *op;

		if (trust_phase(load_relaxed(&warm->sources[i].state)) == TRUST_WARMING &&
		    (op = warm_op_new(OP_KIND_UNMARK, SLICE_LITERAL(WARM_MARKER))) != NULL)
			source_send(&warm->sources[i], op);
	}
}

static void
on_bell(evutil_socket_t fd, short what UNUSED, void *context)
{
	struct warm_ops ops = STAILQ_HEAD_INITIALIZER(ops);
	struct warm *warm = context;
	struct warm_op *op;
	eventfd_t ignored;

	(void)eventfd_read(fd, &ignored);
	if (!warm->ending && __atomic_exchange_n(&warm->claims, false, __ATOMIC_RELAXED))
		for (unsigned i = 0; i < warm->count; i++)
			source_claim(&warm->sources[i]);
	lock_take(&warm->inbox_lock);
	STAILQ_CONCAT(&ops, &warm->inbox);
	lock_release(&warm->inbox_lock);
	while ((op = STAILQ_FIRST(&ops)) != NULL) {
		STAILQ_REMOVE_HEAD(&ops, entry);
		source_send(&warm->sources[op->source], op);
	}
	if (!warm->ending && load_acquire(&warm->stopping))
		begin_end(warm);
}

static void
rotate_counters(struct warm_counters *c)
{
	store_relaxed(&c->past_fetches[0], c->past_fetches[1]);
	store_relaxed(&c->past_hits[0], c->past_hits[1]);
	c->past_fetches[1] = load_relaxed(&c->fetches);
	c->past_hits[1] = load_relaxed(&c->hits);
}

static void
on_tick(evutil_socket_t fd UNUSED, short what UNUSED, void *context)
{
	struct warm *warm = context;
	bool busy = false;

	if (++warm->tick % HALF_MINUTE == 0)
		rotate_counters(&warm->counters);
	for (unsigned i = 0; i < warm->count; i++) {
		source_tick(&warm->sources[i]);
		busy |= !warm->sources[i].down && !STAILQ_EMPTY(&warm->sources[i].sent);
	}
	if (warm->ending && !busy)
		(void)event_base_loopbreak(warm->base);
}

static void *
thread_main(void *context)
{
	struct warm *warm = context;

	on_tick(-1, 0, warm);
	(void)event_base_dispatch(warm->base);
	return NULL;
}

/* A peer that has forwarded a command must get its reply before it gives up. */
static uint32_t
timeout_of(const struct server *server)
{
	const struct settings *s = server->settings;

	return server->cluster != NULL && s->warm_timeout > s->peer_timeout / 2
	    ? s->peer_timeout / 2
	    : s->warm_timeout;
}

bool
warm_thread_init(struct warm *warm) NO_LOCK_ANALYSIS
{
	const struct timeval tick = {0, WARM_TICK_MS * 1000L};

	lock_init(&warm->inbox_lock, LOCK_WARM_MAIL);
	STAILQ_INIT(&warm->inbox);
	warm->timeout = (timeout_of(warm->server) + WARM_TICK_MS - 1) / WARM_TICK_MS;
	warm->bell_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
	if (warm->bell_fd < 0 || (warm->base = event_base_new()) == NULL)
		return false;
	warm->bell = event_new(warm->base, warm->bell_fd, EV_READ | EV_PERSIST, on_bell, warm);
	warm->timer = event_new(warm->base, -1, EV_PERSIST, on_tick, warm);
	return warm->bell != NULL && warm->timer != NULL && event_add(warm->bell, NULL) == 0 &&
	    event_add(warm->timer, &tick) == 0;
}

bool
warm_thread_start(struct warm *warm)
{
	warm->started = pthread_create(&warm->thread, NULL, thread_main, warm) == 0;
	if (warm->started)
		(void)pthread_setname_np(warm->thread, "warm");
	return warm->started;
}

void
warm_thread_fini(struct warm *warm)
{
	if (warm->started) {
		store_release(&warm->stopping, true);
		warm_ring(warm);
		ASSERT(pthread_join(warm->thread, NULL) == 0);
	}
	for (unsigned i = 0; i < warm->count; i++)
		source_fini(&warm->sources[i]);
	if (warm->bell != NULL)
		event_free(warm->bell);
	if (warm->timer != NULL)
		event_free(warm->timer);
	if (warm->base != NULL)
		event_base_free(warm->base);
	if (warm->bell_fd >= 0)
		(void)close(warm->bell_fd);
}
