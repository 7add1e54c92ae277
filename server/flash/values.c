/* server/flash/values.c: the reads of one worker: their table, their budget and their timeouts. */
#include <stdlib.h>
#include <sys/param.h>

#include "server/flash/impl.h"

/* Loads and peeks each have this budget. Loaded values must also stay in memory until they are used. */
#define VALUES_MAX  128u
#define BYTES_MAX   ((uint64_t)32 << 20) /* for all workers together */
#define MEMORY_PART 32u

#define ALARMS_PER_TIMEOUT 8u
#define TICK_MAX_MS        100u

/* ---------------------------------------------------------------- the table */

static struct value_budget *
budget_of(struct flash_worker *fw, const struct flash_value *v)
{
	return v->is_peek ? &fw->peeks : &fw->loads;
}

struct flash_value *
value_find(struct flash_worker *fw, const struct stub *stub, bool is_peek)
{
	struct flash_value *v;

	LIST_FOREACH(v, &fw->buckets[(stub->hash >> 32) % VALUE_BUCKETS], in_bucket) {
		const struct stub *other = &v->read.stub;

		if (other->place.position == stub->place.position && other->hash == stub->hash &&
		    other->place.checksum == stub->place.checksum && v->is_peek == is_peek)
			return v;
	}
	return NULL;
}

bool
value_fits(const struct flash_worker *fw, const struct stub *stub, bool is_peek, unsigned parts)
{
	const struct value_budget *budget = is_peek ? &fw->peeks : &fw->loads;

	if (budget->count == 0)
		return true;
	return budget->count < VALUES_MAX / parts &&
	    budget->bytes + stub->place.size <= fw->bytes_max / parts;
}

struct flash_value *
value_begin(struct flash_worker *fw, const struct stub *stub, bool is_peek)
{
	struct flash_value *v = (struct flash_value *)read_new(fw->flash, stub, sizeof(*v));

	ASSERT(worker_is_own(fw->worker) && !fw->is_hung);
	if (v == NULL)
		return NULL;
	v->read.mailbox = &fw->mailbox;
	v->is_peek = is_peek;
	v->since = fw->clock_ms;
	TAILQ_INIT(&v->waits);
	LIST_INSERT_HEAD(&fw->buckets[(stub->hash >> 32) % VALUE_BUCKETS], v, in_bucket);
	TAILQ_INSERT_TAIL(&fw->reading, v, by_age);
	TAILQ_INSERT_TAIL(&fw->outbox, &v->read, entry);
	budget_of(fw, v)->count++;
	budget_of(fw, v)->bytes += stub->place.size;
	return v;
}

void
value_remove(struct flash_worker *fw, struct flash_value *v)
{
	ASSERT(v->has_ended && budget_of(fw, v)->count > 0);
	LIST_REMOVE(v, in_bucket);
	budget_of(fw, v)->count--;
	budget_of(fw, v)->bytes -= v->read.stub.place.size;
}

/* ---------------------------------------------------------------- time */

static uint32_t
tick_ms(const struct flash_worker *fw)
{
	return MIN(fw->flash->options.timeout_ms / ALARMS_PER_TIMEOUT + 1, TICK_MAX_MS);
}

static void
set_hung(struct flash_worker *fw, bool is_hung)
{
	if (is_hung == fw->is_hung)
		return;
	(void)add_relaxed(&fw->flash->hung_workers, is_hung ? 1 : UINT32_MAX);
	fw->is_hung = is_hung;
	fw->hung_ms = fw->clock_ms;
}

/* One slow read among others that end does not make the disk hung. */
static void
on_alarm(struct alarm *alarm)
{
	struct flash_worker *fw = (void *)((char *)alarm - offsetof(struct flash_worker, alarm));
	const struct flash_value *oldest = TAILQ_FIRST(&fw->reading);
	const uint64_t now = fw->clock_ms += tick_ms(fw);

	fw->has_alarm = false;
	set_hung(fw,
	    oldest != NULL &&
		now >= MAX(oldest->since, fw->progress_ms) + fw->flash->options.timeout_ms);
	loads_resume(fw);
	loads_expire(fw, now);
	peeks_expire(fw, now);
	peeks_tell(fw);
}

void
values_turn_end(struct worker *w)
{
	struct flash_worker *fw = w->flash;

	if (!TAILQ_EMPTY(&fw->outbox))
		reader_submit(fw->reader, &fw->outbox);
	if (!fw->has_alarm &&
	    (fw->loads.count + fw->peeks.count > 0 || !TAILQ_EMPTY(&fw->waits) ||
		!LIST_EMPTY(&fw->listeners))) {
		fw->has_alarm = true;
		alarm_set(w, &fw->alarm, worker_clock_ms(w) + tick_ms(fw));
	}
}

void
flash_woken(struct worker *w)
{
	struct flash_worker *fw = w->flash;
	struct flash_read *read;
	struct read_list reads;
	bool has_peeks = false;

	ASSERT(worker_is_own(w));
	if (TAILQ_EMPTY(&fw->reading))
		return;
	read_mailbox_take(&fw->mailbox, &reads);
	if (TAILQ_EMPTY(&reads))
		return;
	fw->progress_ms = fw->clock_ms;
	set_hung(fw, false);
	while ((read = TAILQ_FIRST(&reads)) != NULL) {
		struct flash_value *v = (struct flash_value *)read;

		TAILQ_REMOVE(&reads, read, entry);
		TAILQ_REMOVE(&fw->reading, v, by_age);
		v->has_ended = true;
		v->since = fw->progress_ms;
		has_peeks |= v->is_peek;
		if (read->result != READ_OK)
			read_evict(fw->flash, read);
		(v->is_peek ? peek_end : load_end)(fw, v);
	}
	loads_resume(fw);
	if (has_peeks)
		peeks_tell(fw);
}

/* ---------------------------------------------------------------- life */

void
flash_worker_init(struct flash_worker *fw, struct flash *f, struct flash_reader *reader)
{
	const uint64_t bytes = MIN(BYTES_MAX, f->options.memory_limit / MEMORY_PART);

	*fw = (struct flash_worker){.flash = f,
	    .reader = reader,
	    .bytes_max = (size_t)(bytes / f->options.workers),
	    .alarm.ring = on_alarm};
	TAILQ_INIT(&fw->outbox);
	TAILQ_INIT(&fw->reading);
	TAILQ_INIT(&fw->peeked);
	TAILQ_INIT(&fw->waits);
	TAILQ_INIT(&fw->queued);
	read_mailbox_init(&fw->mailbox);
}

void
flash_worker_runs(struct worker *w, bool runs)
{
	struct flash_worker *fw = &w->server->flash->workers[w->id];

	ASSERT(w->id < fw->flash->options.workers);
	w->flash = fw;
	fw->worker = w;
	lock_take(&fw->mailbox.lock);
	fw->mailbox.worker = runs ? w : NULL;
	lock_release(&fw->mailbox.lock);
}

static void
free_all(struct flash_values *values)
{
	for (struct flash_value *v = TAILQ_FIRST(values), *next; v != NULL; v = next) {
		next = TAILQ_NEXT(v, by_age);
		free(v);
	}
}

void
flash_worker_fini(struct flash_worker *fw)
{
	ASSERT(fw->mailbox.worker == NULL);
	free_all(&fw->reading);
	free_all(&fw->peeked);
	lock_fini(&fw->mailbox.lock);
}
