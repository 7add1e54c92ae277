/* server/flash/loads.c: loads the values of a claim's keys. See loads.h.
 *
 * The keys are locked, so a value that has come stays. A wait is always in line for one load: that of
 * its first key with a stub. Further keys are loaded ahead as far as the budget allows.
 * Beyond the budget, loads begin in the order in which commands have asked for them.
 */
#include <stdlib.h>
#include <sys/param.h>

#include "base/monotonic.h"
#include "server/flash/impl.h"

/* Keys without a stub that one look ahead passes. */
#define AHEAD_MAX 1024u

/* A wait for a disk that advances ends after so many of its timeouts. */
#define WAIT_TIMEOUTS 20u

/* A small value that finds no memory is read again so often at once, and then once per tick. */
#define RETRIES_AT_ONCE 3u

static uint64_t
wait_max_ms(const struct flash *flash)
{
	return (uint64_t)flash->options.timeout_ms * WAIT_TIMEOUTS;
}

static bool
find_stub(
    const struct flash_worker *fw, const struct store_claim *claim, size_t i, struct stub *stub)
{
	return store_find_stub(fw->flash->store, claim->locks[i].note.hash, stub);
}

/* The load of STUB, which may be new. NULL if none can begin now. FIRST is the queued wait that asks, or
 * NULL. */
static struct flash_value *
load_of(struct flash_worker *fw, const struct stub *stub, const struct flash_wait *first)
{
	const struct flash_queue *q = queue_of(fw, &stub->place);
	struct flash_value *v = value_find(fw, stub, false);

	if (q->is_hung)
		return NULL;
	if (v != NULL)
		return v;
	if (TAILQ_FIRST(&q->queued) != first || !value_fits(fw, stub, false, 1) ||
	    flash_delays_value(fw->flash, stub->place.size))
		return NULL;
	return value_begin(fw, stub, false);
}

bool
flash_load_ahead(struct worker *w, const struct store_key *key)
{
	struct stub stub;

	/* A command for a replica's key is likely to be forwarded. */
	if (!store_has_stub(w->store, key) || !store_find_stub(w->store, key->hash, &stub) ||
	    stub.is_copy)
		return true;
	return load_of(w->flash, &stub, NULL) != NULL;
}

/* A claim may wait for the loads of another one, and then for its own. */
uint64_t
flash_extra_lock_ms(const struct worker *w)
{
	const struct flash *flash = w->server->flash;

	if (flash == NULL ||
	    monotonic_ms() > load_relaxed(&flash->slow_load_ms) + flash->options.timeout_ms)
		return 0;
	return 2 * wait_max_ms(flash);
}

bool
flash_claim_has_stub(struct worker *w, const struct store_claim *claim)
{
	struct stub stub;

	for (size_t i = 0; i < claim->count; i++)
		if (find_stub(w->flash, claim, i, &stub))
			return true;
	return false;
}

/* ---------------------------------------------------------------- waits */

static void
look_ahead(struct flash_worker *fw, struct flash_wait *wait)
{
	const size_t end = MIN(wait->claim->count, wait->next + AHEAD_MAX);
	struct stub stub;

	for (wait->asked = MAX(wait->asked, wait->next + 1); wait->asked < end; wait->asked++)
		if (find_stub(fw, wait->claim, wait->asked, &stub) &&
		    load_of(fw, &stub, NULL) == NULL)
			return;
}

static void
leave_line(struct flash_wait *wait)
{
	TAILQ_REMOVE(wait->line, wait, in_line);
	wait->line = NULL;
}

/* True if WAIT is over. Otherwise it is in a line. It still gets the values that other disks have. */
static bool
advance(struct flash_worker *fw, struct flash_wait *wait)
{
	struct flash_value *v;
	struct stub stub;

	ASSERT(wait->line == NULL && wait->next <= wait->claim->count);
	for (; wait->next < wait->claim->count; wait->next++) {
		if (!find_stub(fw, wait->claim, wait->next, &stub))
			continue;
		wait->queue = queue_of(fw, &stub.place);
		if (!wait->queue->is_hung)
			break;
		wait->claim->lacks_values = true;
	}
	if (wait->next == wait->claim->count)
		return true;
	v = load_of(fw, &stub, NULL);
	wait->line = v != NULL ? &v->waits : &wait->queue->queued;
	TAILQ_INSERT_TAIL(wait->line, wait, in_line);
	if (v != NULL)
		look_ahead(fw, wait);
	return false;
}

static void
count_timeout(struct flash_worker *fw, const struct flash_wait *wait)
{
	if (wait->claim->lacks_values)
		(void)add_relaxed(&fw->flash->n.timeouts, 1);
}

/* DONE only queues a grant, so it ends no other wait. */
static void
end_wait(struct flash_worker *fw, struct flash_wait *wait)
{
	TAILQ_REMOVE(&fw->waits, wait, by_age);
	count_timeout(fw, wait);
	wait->claim = NULL;
	wait->done(wait);
}

static void
resume(struct flash_worker *fw, struct flash_wait *wait)
{
	leave_line(wait);
	if (advance(fw, wait))
		end_wait(fw, wait);
}

bool
flash_wait_begin(struct worker *w, struct flash_wait *wait, struct store_claim *claim)
{
	struct flash_worker *fw = w->flash;

	ASSERT(worker_is_own(w) && wait->claim == NULL);
	*wait = (struct flash_wait){.done = wait->done, .claim = claim, .since = fw->clock_ms};
	claim->lacks_values = false;
	if (!advance(fw, wait)) {
		TAILQ_INSERT_TAIL(&fw->waits, wait, by_age);
		return false;
	}
	count_timeout(fw, wait);
	wait->claim = NULL;
	return true;
}

void
flash_wait_cancel(struct worker *w, struct flash_wait *wait)
{
	if (wait->claim == NULL)
		return;
	leave_line(wait);
	TAILQ_REMOVE(&w->flash->waits, wait, by_age);
	wait->claim = NULL;
}

/* ---------------------------------------------------------------- events */

static void
give_up(struct flash_worker *fw, struct flash_wait *wait)
{
	leave_line(wait);
	wait->claim->lacks_values = true;
	end_wait(fw, wait);
}

/* Other commands will release their values. A wait that has some of its own could block them. */
static void
retry(struct flash_worker *fw, struct flash_wait *wait, const struct stub *stub)
{
	if (wait->next > 0) {
		give_up(fw, wait);
	} else if (wait->retries++ < RETRIES_AT_ONCE && stub->place.size <= FLASH_LARGE) {
		resume(fw, wait);
	} else {
		leave_line(wait);
		wait->line = &fw->crowded;
		TAILQ_INSERT_TAIL(wait->line, wait, in_line);
	}
}

void
load_end(struct flash_worker *fw, struct flash_value *v)
{
	const struct stub *stub = &v->read.stub;
	struct flash *f = fw->flash;
	enum stub_load result = LOAD_OUTDATED;
	struct flash_wait *wait;

	places_prefetch(f, stub->hash);
	if (v->read.result == READ_OK) {
		flash_expect_value(f, stub->place.size);
		result = store_stub_load(f->store, stub, v->read.value);
	}
	if (result == LOAD_DONE) {
		places_remember(f, stub);
		(void)add_relaxed(&f->n.hits, 1);
		if (f->options.is_eager)
			eager_note(f, slice_of(stub->name, stub->name_len));
	}
	value_remove(fw, v);
	while ((wait = TAILQ_FIRST(&v->waits)) != NULL) {
		if (result == LOAD_NO_MEMORY)
			give_up(fw, wait);
		else if (result == LOAD_CROWDED)
			retry(fw, wait, stub);
		else
			resume(fw, wait);
	}
	free(v);
}

/* The first wait keeps its place until its load can begin. The cleaner may have moved its value to
 * another file. */
static void
resume_queue(struct flash_worker *fw, struct flash_queue *q)
{
	struct flash_wait *wait;
	struct stub stub;

	while ((wait = TAILQ_FIRST(&q->queued)) != NULL) {
		if (!q->is_hung && find_stub(fw, wait->claim, wait->next, &stub) &&
		    queue_of(fw, &stub.place) == q && load_of(fw, &stub, wait) == NULL)
			return;
		resume(fw, wait);
	}
}

void
loads_resume(struct flash_worker *fw)
{
	FOR_EACH_QUEUE(q, fw)
		resume_queue(fw, q);
}

void
loads_expire(struct flash_worker *fw, uint64_t now)
{
	if (!TAILQ_EMPTY(&fw->waits))
		store_relaxed(&fw->flash->slow_load_ms, monotonic_ms());
	for (struct flash_wait *wait = TAILQ_FIRST(&fw->waits), *next; wait != NULL; wait = next) {
		next = TAILQ_NEXT(wait, by_age);
		if (now >= wait->since + wait_max_ms(fw->flash))
			give_up(fw, wait);
		else if (wait->queue->is_hung || wait->line == &fw->crowded)
			resume(fw, wait);
	}
}
