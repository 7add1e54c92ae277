/* server/resp/item.h: the store, as the string and key commands use it.
 *
 * These functions hide that a long key continues in front of its value, and that a large value lies
 * in pieces. They also count in `stats` and report to hot keys and watchers. The worker that owns
 * the connection calls them, at the key's primary.
 */
#ifndef SERVER_RESP_ITEM_H
#define SERVER_RESP_ITEM_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/key_name.h"
#include "base/slice.h"
#include "server/resp/call.h"
#include "slab/store.h"

/* Redis' error for a write that finds no room. */
#define ITEM_NO_MEMORY "OOM command not allowed when used memory > 'maxmemory'."

/* A key of a command. It may point into itself, so do not copy it. */
struct target {
	struct conn *conn;
	struct store *store;
	unsigned db;
	struct slice name; /* as the client has written it */
	struct slice tail; /* see key_tail */
	struct store_key key;
	char buffer[KEY_NAME_MAX];
};

/* Key number I of CALL. */
void target_of(struct target *t, const struct resp_call *call, uint32_t i);

/* The client's key NAME in database DB. */
void target_init(struct target *t, struct conn *c, unsigned db, struct slice name);

/* ---------------------------------------------------------------- reading */

/* STORE_READ_COUNT for a read of T's client, or 0 after CLIENT NO-TOUCH. */
static inline unsigned
target_access(const struct target *t)
{
	return resp_is_no_touch(t->conn) ? 0 : STORE_READ_COUNT;
}

/* Reads all but the value into *VIEW, without a lock. HOW is 0 or STORE_READ_COUNT. False if there
 * is no item. A structure is found too. */
bool item_peek(const struct target *t, unsigned how, struct store_view *view);

/* item_peek as a client's read: it counts for hot keys, but is no get in `stats`. */
bool item_inspect(const struct target *t, unsigned how, struct store_view *view);

/* If TYPE (enum store_type) is not that of a string, replies WRONGTYPE and returns true. */
bool item_reply_wrong_type(struct conn *c, unsigned type);

/* What TYPE replies. */
const char *item_type_name(unsigned type);

/* Counts a read of the value. The command's latency kind must be GET_HIT. */
void item_count_read(const struct target *t, bool hit);

/* The store can pin only values that are longer than this, and not compressed. */
#define SNAPSHOT_COPY_MAX 8192u

/* An item as it was at one moment. A structure has its view.type, and an empty value. */
struct snapshot {
	bool found;
	uint64_t seqno;
	struct store_view view; /* of the value alone; all zero without an item */
	char copy[STORE_COMPRESSED_MAX];
};

/* Like store_enter, but does not find a hash whose fields have all expired. Without an item, ENTRY is
 * only for store_leave and snapshot_take. */
void item_enter_living(const struct target *t, struct store_entry *entry);

/* Copies or pins the value of ENTRY, if it has one. Call snapshot_release after store_leave. */
void snapshot_take(struct snapshot *s, const struct target *t, struct store_entry *entry);

/* The same for a caller that holds no entry. HOW is 0 or STORE_READ_COUNT. */
void snapshot_read(struct snapshot *s, const struct target *t, unsigned how);

void snapshot_release(struct snapshot *s, const struct target *t);

/* Passes LEN bytes of the value, from OFFSET on, to VISIT in parts. False if VISIT returned that. */
typedef bool snapshot_visitor(void *context, struct slice part);
bool snapshot_visit(const struct snapshot *s, const struct target *t, size_t offset, size_t len,
    snapshot_visitor *visit, void *context);

/* Whether S has a string with exactly these BYTES. */
bool snapshot_equals(const struct snapshot *s, const struct target *t, struct slice bytes);

/* Copies the whole value to TO. */
void snapshot_copy(const struct snapshot *s, const struct target *t, char *to);

/* Copies only its first LEN bytes. */
void snapshot_copy_start(const struct snapshot *s, const struct target *t, char *to, size_t len);

/* Replies with LEN bytes of the value from OFFSET on, or with WRONGTYPE, and releases S. */
void snapshot_reply_range(struct snapshot *s, const struct target *t, size_t offset, size_t len);

/* Replies with the whole value or with null, and releases S. */
void snapshot_reply(struct snapshot *s, const struct target *t);

/* ---------------------------------------------------------------- writing */

/* The head of a new value of SIZE bytes that has the default TTL of T's pool, if there is one. */
struct store_head item_head_new(const struct target *t, size_t size);

/* The same, but if OLD was found, the head keeps its flags and its expiry. */
struct store_head item_head_like(const struct target *t, const struct snapshot *old, size_t size);

/* Allocates PENDING and fills it with head->size bytes of VALUE. */
enum store_result item_make(const struct target *t, const struct store_head *head,
    const char *value, struct store_pending *pending);

/* Stores VALUE if the condition MODE holds, and calls item_count_set. */
enum store_result item_set(
    const struct target *t, const struct store_head *head, const char *value, enum store_mode mode);

/* Counts an attempt to store a whole new value. If that was refused and could have replaced a
 * value, removes the previous value: the client must not take it for the new one. */
void item_count_set(const struct target *t, enum store_mode mode, enum store_result result);

/* Counts an attempt to change a value. A refused change leaves the value as it was. */
void item_count_change(const struct target *t, enum store_result result);

/* Links PENDING if the item is still the one in OLD, and returns STORE_EXISTS if it is not. Empties
 * PENDING in any case. */
enum store_result item_replace(
    const struct target *t, const struct snapshot *old, struct store_pending *pending);

/* Deletes the item and counts that. False if there was none. Unless LAST is NULL, it receives the
 * item, and a structure is not deleted. */
bool item_delete(const struct target *t, struct snapshot *last);

/* The same with LAST, but only a string that equals *EXPECTED is deleted. NULL expects any. */
bool item_delete_if(const struct target *t, struct snapshot *last, const struct slice *expected);

static inline bool
item_is_refused(enum store_result result)
{
	return result == STORE_TOO_LARGE || result == STORE_NO_MEMORY;
}

/* If RESULT is STORE_TOO_LARGE or STORE_NO_MEMORY, replies with its error and returns true. */
bool item_reply_refusal(struct conn *c, enum store_result result);

#endif
