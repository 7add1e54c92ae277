/* server/flash/loads.c: loads the values of a claim's keys. See loads.h.
 *
 * The keys are locked, so a value that has come stays. A wait is always in line for one load: that of
 * its first key with a stub. Further keys are loaded ahead as far as the budget allows.
 */
#include <stdlib.h>
#include <sys/param.h>

#include "server/flash/impl.h"

/* Keys without a stub that one look ahead passes. */
#define AHEAD_MAX 1024u

static bool
find_stub(
    const struct flash_worker *fw, const struct store_claim *claim, size_t i, struct stub *stub)
{
	return store_find_stub(fw->flash->store, claim->locks[i].note.hash, stub);
}

/* The load of STUB, which may be new. NULL if none can begin now. */
static struct flash_value *
load_of(struct flash_worker *fw, const struct stub *stub)
{
	struct flash_value *v = value_find(fw, stub, false);

	return v != NULL || !value_fits(fw, stub, false, 1) ? v : value_begin(fw, stub, false);
}

bool
flash_load_ahead(struct worker *w, const struct store_key *key)
{
	struct stub stub;

	if (w->flash->is_hung)
		return false;
	/* A command for a replica's key is likely to be forwarded. */
	if (!store_has_stub(w->store, key) || !store_find_stub(w->store, key->hash, &stub) ||
	    stub.is_copy)
		return true;
	return load_of(w->flash, &stub) != NULL;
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
		if (find_stub(fw, wait->claim, wait->asked, &stub) && load_of(fw, &stub) == NULL)
			return;
}

static void
enter_line(struct flash_worker *fw, struct flash_wait *wait, struct flash_waits *line)
{
	wait->line = line;
	wait->since = fw->clock_ms;
	TAILQ_INSERT_TAIL(line, wait, in_line);
	TAILQ_INSERT_TAIL(&fw->waits, wait, by_age);
}

static void
leave_line(struct flash_worker *fw, struct flash_wait *wait)
{
	TAILQ_REMOVE(wait->line, wait, in_line);
	TAILQ_REMOVE(&fw->waits, wait, by_age);
	wait->line = NULL;
}

static void
time_out(struct flash_worker *fw, struct flash_wait *wait)
{
	(void)add_relaxed(&fw->flash->n.timeouts, 1);
	wait->claim->lacks_values = true;
}

/* True if WAIT is over. Otherwise it is in a line. */
static bool
advance(struct flash_worker *fw, struct flash_wait *wait)
{
	struct flash_value *v;
	struct stub stub;

	ASSERT(wait->line == NULL && wait->next <= wait->claim->count);
	while (wait->next < wait->claim->count && !find_stub(fw, wait->claim, wait->next, &stub))
		wait->next++;
	if (wait->next == wait->claim->count)
		return true;
	if (fw->is_hung) {
		time_out(fw, wait);
		return true;
	}
	v = load_of(fw, &stub);
	enter_line(fw, wait, v != NULL ? &v->waits : &fw->queued);
	if (v != NULL)
		look_ahead(fw, wait);
	return false;
}

static void
end_wait(struct flash_wait *wait)
{
	wait->claim = NULL;
	wait->done(wait);
}

static void
resume(struct flash_worker *fw, struct flash_wait *wait)
{
	leave_line(fw, wait);
	if (advance(fw, wait))
		end_wait(wait);
}

bool
flash_wait_begin(struct worker *w, struct flash_wait *wait, struct store_claim *claim)
{
	ASSERT(worker_is_own(w) && wait->claim == NULL);
	*wait = (struct flash_wait){.done = wait->done, .claim = claim};
	claim->lacks_values = false;
	if (!advance(w->flash, wait))
		return false;
	wait->claim = NULL;
	return true;
}

void
flash_wait_cancel(struct worker *w, struct flash_wait *wait)
{
	if (wait->claim != NULL)
		leave_line(w->flash, wait);
	wait->claim = NULL;
}

/* ---------------------------------------------------------------- events */

static void
give_up(struct flash_worker *fw, struct flash_wait *wait)
{
	leave_line(fw, wait);
	time_out(fw, wait);
	end_wait(wait);
}

/* Other commands will release their values. A wait that has some of its own could block them. */
static bool
may_retry(const struct flash_worker *fw, struct flash_wait *wait)
{
	if (wait->retries_until == 0)
		wait->retries_until = fw->clock_ms + fw->flash->options.timeout_ms;
	return wait->next == 0 && fw->clock_ms < wait->retries_until;
}

void
load_end(struct flash_worker *fw, struct flash_value *v)
{
	const struct stub *stub = &v->read.stub;
	struct flash *f = fw->flash;
	enum stub_load result = LOAD_OUTDATED;
	struct flash_wait *wait;

	places_prefetch(f, stub->hash);
	if (v->read.result == READ_OK)
		result = store_stub_load(f->store, stub, v->read.value);
	if (result == LOAD_DONE) {
		places_remember(f, stub);
		(void)add_relaxed(&f->n.hits, 1);
		if (f->options.is_eager)
			eager_note(f, slice_of(stub->name, stub->name_len));
	}
	value_remove(fw, v);
	while ((wait = TAILQ_FIRST(&v->waits)) != NULL) {
		if (result == LOAD_NO_MEMORY || (result == LOAD_CROWDED && !may_retry(fw, wait)))
			give_up(fw, wait);
		else
			resume(fw, wait);
	}
	free(v);
}

/* The first wait keeps its place and its age until its load can begin. */
void
loads_resume(struct flash_worker *fw)
{
	struct flash_wait *wait;
	struct stub stub;

	while ((wait = TAILQ_FIRST(&fw->queued)) != NULL) {
		if (!fw->is_hung && find_stub(fw, wait->claim, wait->next, &stub) &&
		    load_of(fw, &stub) == NULL)
			return;
		resume(fw, wait);
	}
}

void
loads_expire(struct flash_worker *fw, uint64_t now)
{
	struct flash_wait *wait;

	while ((wait = TAILQ_FIRST(&fw->waits)) != NULL &&
	    now >= wait->since + fw->flash->options.timeout_ms)
		give_up(fw, wait);
}
