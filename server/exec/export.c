/* server/exec/export.c: see export.h. */
#include "server/exec/export.h"

#define LOCKED_EFFORT    100000u /* of a slice */
#define HEARTBEAT_SLICES 1024u
#define BYTES_KEPT       ((size_t)1 << 20)

static void
rewind_export(struct object_export *e)
{
	e->cursor = (struct object_cursor){0};
	e->bytes.len = 0;
	e->seqno = 0;
}

static void
begin_object(struct object_export *e, const struct structure *s)
{
	const struct item_record item = item_record_of(s->store, &e->key, &s->entry.view);

	e->seqno = item.seqno;
	e->item = (struct item_record){
	    .key = &e->key, .type = item.type, .exptime = item.exptime, .ms = item.ms};
	item_record_append_tail(&item, &e->bytes);
}

/* Writes a slice of about *EFFORT, and leaves its real effort there. False if the structure has
 * changed. */
static bool
write_slice(struct object_export *e, uint64_t *effort)
{
	const struct worker *w = e->conn->worker;
	enum structure_result result;
	struct structure s;
	bool is_same = true;

	structure_init(&s, w->store, &e->key, SLICE_LITERAL(""), STORE_STRING);
	if ((result = structure_open(&s, STRUCTURE_LOCK)) == STRUCTURE_OK) {
		if (s.found && e->seqno == 0)
			begin_object(e, &s);
		if (!s.found)
			e->state = EXPORT_GONE;
		else if ((is_same = s.seqno == e->seqno) &&
		    w->server->objects->write(&e->cursor, &s, *effort, &e->bytes))
			e->state = EXPORT_COMPLETE;
		*effort = s.effort;
		structure_cancel(&s);
	} else {
		e->state = result == STRUCTURE_WRONG_TYPE ? EXPORT_GONE : EXPORT_NO_MEMORY;
	}
	structure_fini(&s);
	if (e->bytes.failed)
		e->state = EXPORT_NO_MEMORY;
	return is_same;
}

/* Replication ignores the lock, so the structure may still change. */
static void
on_granted(struct key_wait *wait)
{
	struct object_export *e = (struct object_export *)wait;
	struct store_claim *outer = store_claim_enter(e->conn->worker->store, &wait->claim);
	uint64_t effort = LOCKED_EFFORT;

	if (!write_slice(e, &effort))
		e->state = EXPORT_GONE;
	store_claim_leave(outer);
	if (e->state == EXPORT_LOCKED)
		key_wait_yield(wait);
	else
		key_wait_end(wait);
	if (e->state != EXPORT_LOCKED || ++e->slices % HEARTBEAT_SLICES == 0)
		conn_wake(e->conn);
}

static void
lock_key(struct object_export *e)
{
	rewind_export(e);
	e->state = EXPORT_LOCKED;
	e->lock = (struct store_lock){.note.hash = e->key.hash};
	e->wait = (struct key_wait){.claim = {.locks = &e->lock, .count = 1, .only_reads = true},
	    .granted = on_granted,
	    .skips_values = true};
	if (key_wait_begin(e->conn->worker, &e->wait))
		key_wait_yield(&e->wait);
}

void
export_begin(struct object_export *e, struct conn *c, struct store_key key)
{
	if (e->bytes.capacity > BYTES_KEPT)
		buffer_fini(&e->bytes);
	rewind_export(e);
	e->state = EXPORT_UNLOCKED;
	e->conn = c;
	e->key = key;
}

/* A locked key may be in the middle of a transaction, so the first slice must be admitted. */
uint64_t
export_step(struct object_export *e, uint64_t budget)
{
	struct worker *w = e->conn->worker;
	const bool must_ask = e->seqno == 0 && await_is_on(w);
	bool is_written = false;

	ASSERT(e->state == EXPORT_UNLOCKED);
	if (!must_ask || store_admit_read(w->store, &e->key, NULL)) {
		is_written = write_slice(e, &budget);
		if (must_ask)
			store_dismiss(w->store);
	}
	if (!is_written)
		lock_key(e);
	return budget;
}

void
export_fini(struct object_export *e)
{
	key_wait_end(&e->wait);
	buffer_fini(&e->bytes);
}
