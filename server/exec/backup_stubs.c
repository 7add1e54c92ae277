/* server/exec/backup_stubs.c: see backup_stubs.h. */
#include "server/exec/backup_stubs.h"

#include "server/exec/impl.h"
#include "server/flash/flash.h"

#define PIECE_BYTES ((size_t)128 << 10) /* of values in one call */
#define FEW_BYTES   ((size_t)16 << 10)  /* of the queue */

/* The name follows. */
struct queued {
	struct flash_place place;
	uint64_t hash, seqno;
	uint32_t flags, exptime;
	uint16_t ms;
	uint8_t marks, name_len;
};

/* ---------------------------------------------------------------- the queue */

static void
on_ready(struct flash_listener *listener)
{
	conn_wake(((struct backup_stubs *)listener)->conn);
}

static uint64_t
count_disk_errors(const struct conn *c)
{
	struct flash_stats stats;

	if (c->worker->flash == NULL)
		return 0;
	flash_stats(c->worker->server->flash, &stats);
	return stats.n.read_errors + stats.n.checksum_errors;
}

void
backup_stubs_init(struct backup_stubs *q, struct conn *c, size_t bytes_max, bool has_moment)
{
	*q = (struct backup_stubs){.listener.ready = on_ready,
	    .conn = c,
	    .clock = backup_clock_of(c->worker),
	    .bytes_max = bytes_max,
	    .has_moment = has_moment,
	    .disk_errors = count_disk_errors(c)};
	lock_init(&q->lock, LOCK_SPILL);
}

void
backup_stubs_fini(struct backup_stubs *q)
{
	flash_unlisten(&q->listener);
	buffer_fini(&q->added);
	buffer_fini(&q->taken);
	lock_fini(&q->lock);
}

bool
backup_stubs_add(struct backup_stubs *q, const struct item_record *item)
{
	const struct queued head = {store_view_place(item->view), item->key->hash, item->seqno,
	    item->flags, item->exptime, item->ms, item->marks, (uint8_t)item->key->len};
	bool is_added;
	char *to;

	lock_take(&q->lock);
	q->added.failed |= q->added.len > q->bytes_max;
	if ((to = buffer_extend(&q->added, sizeof(head) + head.name_len)) != NULL)
		memcpy(mempcpy(to, &head, sizeof(head)), item->key->data, head.name_len);
	is_added = !q->added.failed;
	lock_release(&q->lock);
	return is_added;
}

/* Refills TAKEN once it is nearly sent. False if an addition has failed. */
static bool
take_added(struct backup_stubs *q)
{
	bool has_failed;

	if (q->taken.len - q->sent > FEW_BYTES)
		return true;
	if (q->sent > 0)
		memmove(q->taken.data, q->taken.data + q->sent, q->taken.len - q->sent);
	q->taken.len -= q->sent;
	q->asked = q->asked > q->sent ? q->asked - q->sent : 0;
	q->sent = 0;
	lock_take(&q->lock);
	buffer_append(&q->taken, buffer_bytes(&q->added));
	has_failed = q->added.failed || q->taken.failed;
	if (!has_failed)
		buffer_clear(&q->added);
	lock_release(&q->lock);
	return !has_failed;
}

/* Returns the place behind the entry AT. */
static size_t
read_entry(const struct backup_stubs *q, size_t at, struct queued *head, struct stub *stub)
{
	memcpy(head, q->taken.data + at, sizeof(*head));
	stub->place = head->place;
	stub->hash = head->hash;
	stub->seqno = head->seqno;
	stub->is_copy = false;
	stub->name_len = head->name_len;
	memcpy(stub->name, q->taken.data + at + sizeof(*head), head->name_len);
	return at + sizeof(*head) + head->name_len;
}

/* ---------------------------------------------------------------- sending */

static void
read_ahead(struct backup_stubs *q)
{
	struct queued head;
	struct stub stub;

	for (q->asked = q->asked > q->sent ? q->asked : q->sent; q->asked < q->taken.len;) {
		const size_t next = read_entry(q, q->asked, &head, &stub);

		if (!flash_peek_ahead(&stub))
			return;
		q->asked = next;
	}
}

static void
send_value(const struct backup_stubs *q, const struct queued *head, const struct stub *stub,
    struct slice value)
{
	const struct store_key key = {.data = stub->name, .len = stub->name_len};

	backup_send_item(q->conn, &q->clock,
	    &(struct item_record){.marks = head->marks,
		.ms = head->ms,
		.exptime = head->exptime,
		.flags = head->flags,
		.size = head->place.size,
		.key = &key,
		.value = value});
}

/* Sends the string in ENTRY in the place of HEAD. A touch keeps the sequence number. */
static void
send_present(struct backup_stubs *q, const struct queued *head, const struct store_entry *entry)
{
	struct item_record item = item_record_of(entry->store, entry->key, &entry->view);

	if (q->has_moment) {
		item.exptime = head->exptime;
		item.ms = head->ms;
		item.marks = head->marks;
	} else if (item_record_is_provisional(&item)) {
		return;
	}
	if (store_view_is_stub(&entry->view))
		(void)backup_stubs_add(q, &item);
	else
		backup_send_item(q->conn, &q->clock, &item);
}

/* The file has lost the value, but the item may have been loaded or rewritten. Without a moment, a
 * later value will do, and a key that was deleted or evicted from a healthy disk is no loss. */
static void
look_again(struct backup_stubs *q, const struct queued *head, const struct stub *stub)
{
	struct store *st = q->conn->worker->store;
	const struct store_key key = stub_key(st, stub);
	const bool is_needed = q->has_moment || count_disk_errors(q->conn) != q->disk_errors;
	struct store_entry entry;

	store_enter_from(st, &key, &entry, STORE_FROM_SELF);
	if (store_entry_has_string(&entry) &&
	    (!q->has_moment || store_view_seqno(&entry.view) == stub->seqno))
		send_present(q, head, &entry);
	else if (is_needed)
		q->lost++;
	store_leave(&entry);
}

static enum flash_peek
send_next(struct backup_stubs *q, size_t *bytes)
{
	struct flash_value *value;
	struct queued head;
	struct stub stub;
	const size_t next = read_entry(q, q->sent, &head, &stub);
	const enum flash_peek result = flash_peek(&stub, &value);

	if (result == PEEK_READY)
		send_value(q, &head, &stub, flash_value_bytes(value));
	else if (result == PEEK_GONE)
		look_again(q, &head, &stub);
	else
		return result;
	flash_value_free(&value);
	*bytes += head.place.size;
	q->sent = next;
	return PEEK_READY;
}

static enum backup_stubs_result
fail(const struct backup_stubs *q, struct slice reply)
{
	exec_reply(q->conn, reply);
	return STUBS_FAILED;
}

/* A backup that lacks the items on flash must not pass for a complete one. */
static enum backup_stubs_result
wait_for_disk(struct backup_stubs *q, enum flash_peek result)
{
	if (result == PEEK_HUNG)
		return fail(q, REPLY_BACKUP_FLASH);
	if (result == PEEK_STALLED)
		exec_reply(q->conn, SLICE_LITERAL("MORE\r\n"));
	flash_listen(q->conn->worker, &q->listener);
	return STUBS_PAUSE;
}

enum backup_stubs_result
backup_stubs_send(struct backup_stubs *q, bool is_last)
{
	enum flash_peek result = PEEK_READY;
	size_t bytes = 0;

	ASSERT(worker_is_own(q->conn->worker) && q->sent <= q->taken.len);
	if (q->conn->worker->flash == NULL)
		return STUBS_NONE;
	if (!take_added(q))
		return fail(q, REPLY_BACKUP_LOST);
	if (q->taken.len == 0)
		return STUBS_NONE;
	while (result == PEEK_READY && q->sent < q->taken.len && bytes < PIECE_BYTES)
		result = send_next(q, &bytes);
	read_ahead(q);
	if (!is_last && q->taken.len - q->sent <= FEW_BYTES)
		return STUBS_FEW;
	return result == PEEK_READY ? STUBS_MORE : wait_for_disk(q, result);
}

void
backup_stubs_send_end(const struct backup_stubs *q)
{
	char line[BACKUP_LINE_MAX], *p;

	ASSERT(q->sent == q->taken.len);
	if (q->lost == 0) {
		exec_reply(q->conn, REPLY_END);
		return;
	}
	p = reply_slice(line, SLICE_LITERAL("SERVER_ERROR items lost on flash: "));
	p = reply_line_end(number_format_u64(p, q->lost));
	exec_reply(q->conn, slice_of(line, (size_t)(p - line)));
}
