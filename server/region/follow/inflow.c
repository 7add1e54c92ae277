/* server/region/follow/inflow.c: see inflow.h and follow.h. */
#include "server/region/follow/inflow.h"

#include <stdlib.h>
#include <sys/eventfd.h>

#define INFLOW_BYTES ((size_t)1 << 20) /* from here on it is full */
#define CLOSED_BYTES ((size_t)8 << 20) /* in the closed inflows of a source, before new ones wait */

static size_t
size_of(const struct letter *letter)
{
	return sizeof(*letter) + letter->records.capacity;
}

static void
letter_free(struct letter **letter)
{
	if (*letter != NULL)
		buffer_fini(&(*letter)->records);
	free(*letter);
	*letter = NULL;
}

/* With the mail lock, because the bell may be closed with the inflow. */
static void
ring(const struct inflow *in)
{
	if (!in->is_closed)
		(void)eventfd_write(in->bell, 1);
}

static void
set_failure(struct inflow *in, const char *why)
{
	lock_take(&in->follow->mail_lock);
	if (in->failure == NULL) {
		in->failure = why;
		ring(in);
	}
	lock_release(&in->follow->mail_lock);
}

/* ---------------------------------------------------------------- the thread of stream/ */

/* Each greeting of a source closes an inflow, which may be full. */
static bool
has_backlog(struct region_follow *f, const struct followed_source *source)
{
	const struct inflow *in;
	size_t bytes = 0;

	lock_take(&f->mail_lock);
	LIST_FOREACH(in, &f->inflows, of_node)
		if (in->source == source && in->is_closed)
			bytes += in->bytes;
	lock_release(&f->mail_lock);
	return bytes >= CLOSED_BYTES;
}

struct inflow *
inflow_open(struct region *r, struct follow_source source, uint64_t view,
    const struct ring_times *ranges, int bell)
{
	struct region_follow *f = r->follow;
	struct followed_pool *pool = &f->pools[source.slot];
	struct inflow *in;

	if (has_backlog(f, &pool->sources[source.index]) || (in = malloc(sizeof(*in))) == NULL)
		return NULL;
	*in = (struct inflow){.follow = f,
	    .pool = pool,
	    .source = &pool->sources[source.index],
	    .status = &r->pools[source.slot].sources[source.index].status,
	    .view = view,
	    .bell = bell};
	STAILQ_INIT(&in->letters);
	if (!ring_times_copy(&in->ranges, ranges)) {
		free(in);
		return NULL;
	}
	lock_take(&f->lock);
	in->share = pool->settings.share;
	in->prefix_len = pool->settings.prefix_len;
	memcpy(in->prefix, pool->settings.prefix, sizeof(in->prefix));
	lock_release(&f->lock);
	lock_take(&f->mail_lock);
	in->worker_id = ++f->next_worker % r->server->worker_count;
	LIST_INSERT_HEAD(&f->inflows, in, of_node);
	store_relaxed(&f->unadopted, f->unadopted + 1);
	lock_release(&f->mail_lock);
	region_wake(r, in->worker_id);
	return in;
}

void
inflow_close(struct inflow **f)
{
	struct inflow *in = *f;
	struct lock *lock;

	if (in == NULL)
		return;
	lock = &in->follow->mail_lock;
	lock_take(lock);
	in->is_closed = true;
	lock_release(lock);
	*f = NULL;
}

/* Takes RECORDS, which may be NULL. Nothing may follow a letter that was lost. */
static void
post(struct inflow *in, struct letter head, struct buffer *records)
{
	struct letter *letter = malloc(sizeof(*letter));
	bool wakes = false;

	if (letter == NULL || (records != NULL && records->failed)) {
		free(letter);
		set_failure(in, "this node is out of memory");
		return;
	}
	*letter = head;
	if (records != NULL) {
		letter->records = *records;
		*records = (struct buffer){0};
	}
	lock_take(&in->follow->mail_lock);
	if (in->failure == NULL) {
		wakes = in->bytes == 0;
		in->bytes += size_of(letter);
		STAILQ_INSERT_TAIL(&in->letters, letter, entry);
		letter = NULL;
	}
	lock_release(&in->follow->mail_lock);
	letter_free(&letter);
	if (wakes)
		region_wake(in->follow->region, in->worker_id);
}

void
inflow_records(struct inflow *f, struct buffer *records)
{
	if (records->len > 0 || records->failed)
		post(f, (struct letter){.kind = LETTER_RECORDS}, records);
	buffer_clear(records);
}

void
inflow_progress(struct inflow *f, uint64_t progress)
{
	post(f, (struct letter){.kind = LETTER_PROGRESS, .time = progress}, NULL);
}

void
inflow_gap(struct inflow *f, uint64_t start, uint64_t behind)
{
	post(f, (struct letter){.kind = LETTER_GAP, .time = start, .behind = behind}, NULL);
}

void
inflow_copied(struct inflow *f)
{
	post(f, (struct letter){.kind = LETTER_COPIED}, NULL);
}

bool
inflow_is_full(struct inflow *f)
{
	bool is_full;

	lock_take(&f->follow->mail_lock);
	is_full = f->bytes >= INFLOW_BYTES;
	lock_release(&f->follow->mail_lock);
	return is_full;
}

const char *
inflow_failure(struct inflow *f)
{
	const char *failure;

	lock_take(&f->follow->mail_lock);
	failure = f->failure;
	lock_release(&f->follow->mail_lock);
	return failure;
}

bool
inflow_take_copy(struct inflow *f, uint64_t *horizon)
{
	bool wants;

	lock_take(&f->follow->mail_lock);
	wants = f->wants_copy;
	*horizon = f->horizon;
	f->wants_copy = false;
	lock_release(&f->follow->mail_lock);
	return wants;
}

/* ---------------------------------------------------------------- the worker */

void
inflows_adopt(struct worker *w)
{
	struct region_follow *f = follow_of(w);
	struct inflow *in;

	if (load_relaxed(&f->unadopted) == 0)
		return;
	lock_take(&f->mail_lock);
	LIST_FOREACH(in, &f->inflows, of_node) {
		if (in->worker_id != w->id || in->is_adopted)
			continue;
		in->is_adopted = true;
		in->worker = w;
		LIST_INSERT_HEAD(&w->region->follow->inflows, in, of_worker);
		store_relaxed(&f->unadopted, f->unadopted - 1);
	}
	lock_release(&f->mail_lock);
}

bool
inflow_advance(struct inflow *in)
{
	struct letter *done = in->current;
	bool was_full;

	lock_take(&in->follow->mail_lock);
	was_full = in->bytes >= INFLOW_BYTES;
	in->bytes -= done != NULL ? size_of(done) : 0;
	if (was_full && in->bytes < INFLOW_BYTES)
		ring(in);
	if ((in->current = STAILQ_FIRST(&in->letters)) != NULL)
		STAILQ_REMOVE_HEAD(&in->letters, entry);
	lock_release(&in->follow->mail_lock);
	letter_free(&done);
	in->rest = in->current != NULL ? buffer_bytes(&in->current->records) : SLICE_LITERAL("");
	return in->current != NULL;
}

void
inflow_fail(struct inflow *in, const char *why)
{
	set_failure(in, why);
	while (inflow_advance(in))
		;
}

void
inflow_ask_for_copy(struct inflow *in, uint64_t horizon)
{
	lock_take(&in->follow->mail_lock);
	in->wants_copy = true;
	in->horizon = horizon;
	ring(in);
	lock_release(&in->follow->mail_lock);
}

bool
inflow_is_closed(struct inflow *in, bool *is_drained)
{
	bool is_closed;

	lock_take(&in->follow->mail_lock);
	is_closed = in->is_closed;
	*is_drained = in->bytes == 0;
	lock_release(&in->follow->mail_lock);
	return is_closed;
}

void
inflow_free(struct inflow **in)
{
	struct region_follow *f = (*in)->follow;

	ASSERT((*in)->is_closed && (*in)->receiver == NULL);
	inflow_fail(*in, "");
	lock_take(&f->mail_lock);
	LIST_REMOVE(*in, of_node);
	lock_release(&f->mail_lock);
	ring_times_fini(&(*in)->ranges);
	free(*in);
	*in = NULL;
}

void
inflows_fini(struct region_follow *f)
{
	struct inflow *next;

	for (struct inflow *in = LIST_FIRST(&f->inflows); in != NULL; in = next) {
		next = LIST_NEXT(in, of_node);
		inflow_free(&in);
	}
}
