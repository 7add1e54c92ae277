/* server/flash/values.c: the reads of one worker: their table, their budget and their timeouts. */
#include <stdlib.h>
#include <sys/param.h>

#include "server/flash/impl.h"

/* Loads and peeks each have this budget. Loaded values must also stay in memory until they are used. */
#define VALUES_MAX  128u
#define BYTES_MAX   ((uint64_t)32 << 20) /* for all workers and files together */
#define MEMORY_PART 32u

#define ALARMS_PER_TIMEOUT 8u
#define TICK_MAX_MS        100u

/* ---------------------------------------------------------------- the table */

static struct value_budget *
budget_of(const struct flash_value *v)
{
	return v->is_peek ? &v->queue->peeks : &v->queue->loads;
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
	const struct flash_queue *q = queue_of(fw, &stub->place);
	const struct value_budget *budget = is_peek ? &q->peeks : &q->loads;

	if (budget->count == 0)
		return true;
	return budget->count < VALUES_MAX / parts &&
	    budget->bytes + stub->place.size <= fw->bytes_max / parts;
}

struct flash_value *
value_begin(struct flash_worker *fw, const struct stub *stub, bool is_peek)
{
	struct flash_value *v = (struct flash_value *)read_new(fw->flash, stub, sizeof(*v));
	struct flash_queue *q = queue_of(fw, &stub->place);

	ASSERT(worker_is_own(fw->worker) && !q->is_hung);
	if (v == NULL)
		return NULL;
	v->read.mailbox = &fw->mailbox;
	v->queue = q;
	v->is_peek = is_peek;
	v->since = fw->clock_ms;
	TAILQ_INIT(&v->waits);
	LIST_INSERT_HEAD(&fw->buckets[(stub->hash >> 32) % VALUE_BUCKETS], v, in_bucket);
	TAILQ_INSERT_TAIL(&q->reading, v, by_age);
	TAILQ_INSERT_TAIL(&q->outbox, &v->read, entry);
	fw->value_count++;
	budget_of(v)->count++;
	budget_of(v)->bytes += stub->place.size;
	return v;
}

void
value_remove(struct flash_worker *fw, struct flash_value *v)
{
	ASSERT(v->has_ended && budget_of(v)->count > 0);
	LIST_REMOVE(v, in_bucket);
	fw->value_count--;
	budget_of(v)->count--;
	budget_of(v)->bytes -= v->read.stub.place.size;
}

/* ---------------------------------------------------------------- time */

static uint32_t
tick_ms(const struct flash_worker *fw)
{
	return MIN(fw->flash->options.timeout_ms / ALARMS_PER_TIMEOUT + 1, TICK_MAX_MS);
}

/* The time in a queue does not count: a disk is hung only if it ends no read at all, for any thread. */
static void
judge_disk(const struct flash_worker *fw, struct flash_queue *q)
{
	const struct flash_value *oldest = TAILQ_FIRST(&q->reading);
	const uint64_t progress = load_relaxed(&q->file->progress);
	bool is_hung;

	if (progress != q->progress)
		q->progress_ms = fw->clock_ms;
	q->progress = progress;
	is_hung = oldest != NULL &&
	    fw->clock_ms >= MAX(oldest->since, q->progress_ms) + fw->flash->options.timeout_ms;
	if (is_hung == q->is_hung)
		return;
	(void)add_relaxed(&q->file->hung_queues, is_hung ? 1 : UINT32_MAX);
	q->is_hung = is_hung;
	q->hung_ms = fw->clock_ms;
}

static void
on_alarm(struct alarm *alarm)
{
	struct flash_worker *fw = (void *)((char *)alarm - offsetof(struct flash_worker, alarm));
	const uint64_t now = fw->clock_ms += tick_ms(fw);

	fw->has_alarm = false;
	FOR_EACH_QUEUE(q, fw)
		judge_disk(fw, q);
	loads_resume(fw);
	loads_expire(fw, now);
	peeks_expire(fw, now);
	peeks_tell(fw);
}

void
values_turn_end(struct worker *w)
{
	struct flash_worker *fw = w->flash;

	if (fw->value_count == 0 && TAILQ_EMPTY(&fw->waits) && LIST_EMPTY(&fw->listeners))
		return;
	FOR_EACH_QUEUE(q, fw)
		if (!TAILQ_EMPTY(&q->outbox))
			reader_submit(q->reader, &q->outbox);
	if (!fw->has_alarm) {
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
	if (fw->value_count == 0)
		return;
	read_mailbox_take(&fw->mailbox, &reads);
	if (TAILQ_EMPTY(&reads))
		return;
	while ((read = TAILQ_FIRST(&reads)) != NULL) {
		struct flash_value *v = (struct flash_value *)read;

		TAILQ_REMOVE(&reads, read, entry);
		TAILQ_REMOVE(&v->queue->reading, v, by_age);
		if (v->queue->is_hung)
			judge_disk(fw, v->queue);
		v->has_ended = true;
		v->since = fw->clock_ms;
		has_peeks |= v->is_peek;
		if (read->result != READ_OK)
			read_evict(read);
		(v->is_peek ? peek_end : load_end)(fw, v);
	}
	loads_resume(fw);
	if (has_peeks)
		peeks_tell(fw);
}

/* ---------------------------------------------------------------- life */

/* The first reader of a file gets all its large values. */
bool
flash_worker_init(struct flash_worker *fw, struct flash *flash, unsigned reader)
{
	const uint64_t bytes = MIN(BYTES_MAX, flash->options.memory_limit / MEMORY_PART);

	if ((fw->queues = calloc(2 * (size_t)flash->file_count, sizeof(*fw->queues))) == NULL)
		return false;
	fw->queue_count = 2 * flash->file_count;
	fw->flash = flash;
	fw->bytes_max = (size_t)(bytes / flash->options.workers / flash->file_count);
	fw->alarm.ring = on_alarm;
	for (unsigned i = 0; i < fw->queue_count; i++) {
		struct flash_queue *q = &fw->queues[i];

		q->file = flash->files[i / 2];
		q->reader = &q->file->readers[i % 2 == 0 ? reader : 0];
		TAILQ_INIT(&q->outbox);
		TAILQ_INIT(&q->reading);
		TAILQ_INIT(&q->queued);
	}
	TAILQ_INIT(&fw->peeked);
	TAILQ_INIT(&fw->waits);
	TAILQ_INIT(&fw->crowded);
	read_mailbox_init(&fw->mailbox);
	return true;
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
	if (fw->queues == NULL)
		return;
	FOR_EACH_QUEUE(q, fw)
		free_all(&q->reading);
	free(fw->queues);
	free_all(&fw->peeked);
	lock_fini(&fw->mailbox.lock);
}
