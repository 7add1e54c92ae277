/* server/txn/open.c: transactions that lock further keys while they run, and their guards.
 *
 * A guard is a reserved key. An open transaction holds the guard of each of its keys: that of the
 * key's hash tag, or else that of its database. With two guards it also holds its database's, and is
 * *wide*. So of two open transactions, only a wide one can wait for the other. A standalone server
 * has no timeouts for locks, and therefore only one guard. So has a cluster with a single primary.
 */
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "cluster/key_encode.h"
#include "server/txn/impl.h"

#define GUARD_NAME SLICE_LITERAL(TXN_GUARD_NAME)

/* Up to so many keys are searched one by one. */
#define UNINDEXED_MAX 16u

#define INDEX_SIZE_MIN 256u /* a power of two */

/* ---------------------------------------------------------------- finding keys */

/* The slot of NAME, or the empty one where it belongs. A slot has a key's number plus 1. */
static uint32_t *
slot_of(const struct txn *t, struct slice name)
{
	const size_t mask = t->index.size - 1;
	size_t i = store_key(t->worker->store, name.ptr, name.len).hash & mask;

	while (t->index.slots[i] != 0 && !slice_equal(txn_key_name(t, t->index.slots[i] - 1), name))
		i = (i + 1) & mask;
	return &t->index.slots[i];
}

static bool
update_index(struct txn *t)
{
	const size_t count = txn_key_count(t);

	if (2 * count > t->index.size) {
		free(t->index.slots);
		t->index.size = INDEX_SIZE_MIN;
		while (t->index.size < 3 * count)
			t->index.size *= 2;
		t->index.count = 0;
		t->index.slots = calloc(t->index.size, sizeof(t->index.slots[0]));
	}
	for (; t->index.slots != NULL && t->index.count < count; t->index.count++)
		*slot_of(t, txn_key_name(t, t->index.count)) = (uint32_t)t->index.count + 1;
	return t->index.slots != NULL;
}

/* Searches N keys, from the one that was found last on. */
static bool
find_nearby(struct txn *t, struct slice name, size_t n)
{
	const size_t count = txn_key_count(t);

	for (size_t i = t->index.found; n > 0; n--, i = i + 1 < count ? i + 1 : 0) {
		const struct slice other = txn_key_name(t, i);

		/* The names of one transaction tend to begin alike. */
		if (other.ptr[other.len - 1] == name.ptr[name.len - 1] &&
		    slice_equal(other, name)) {
			t->index.found = i;
			return true;
		}
	}
	return false;
}

/* A script mostly uses the key that it has used last or the next one, and then needs no index. */
bool
txn_find_key(struct txn *t, struct slice name, size_t *number)
{
	const size_t count = txn_key_count(t);

	if (count <= UNINDEXED_MAX) {
		if (!find_nearby(t, name, count))
			return false;
	} else if (t->index.slots != NULL || !find_nearby(t, name, 2)) {
		if (update_index(t)) {
			*number = (size_t)*slot_of(t, name) - 1;
			return *number != SIZE_MAX;
		}
		if (!find_nearby(t, name, count))
			return false;
	}
	*number = t->index.found;
	return true;
}

/* ---------------------------------------------------------------- guards */

void
txn_open(struct txn *t, enum txn_reach reach, unsigned db)
{
	ASSERT(t->kind == KIND_INTERACTIVE);
	if (t->scope.reach == TXN_CLOSED)
		t->scope.db = db;
	t->scope.reach = reach > t->scope.reach ? reach : t->scope.reach;
}

void
txn_expect_one_slot(struct txn *t)
{
	t->options.expects_one_slot = true;
}

enum txn_reach
txn_reach(const struct txn *t)
{
	return t->scope.reach;
}

bool
txn_may_spread(const struct txn *t)
{
	return t->scope.reach == TXN_WIDE && t->worker->cluster != NULL &&
	    !topology_groups(t->worker->cluster->topology, t->scope.db);
}

/* Returns whether the guard is new. */
static bool
add_guard(struct txn *t, unsigned db, struct slice tag)
{
	char key[STORE_KEY_MAX], buffer[KEY_NAME_MAX];
	char *p = mempcpy(key, GUARD_NAME.ptr, GUARD_NAME.len);
	const unsigned use = tag.len > 0 ? USE_GUARD : USE_GUARD | USE_WIDE;
	struct slice name;
	size_t number;

	if (tag.len == 0 && t->deputy != NULL && db == t->scope.db && !txn_may_start_again(t))
		return false;
	p = mempcpy(mempcpy(mempcpy(p, "{", 1), tag.ptr, tag.len), "}", 1);
	name = key_encode(buffer, db, slice_of(key, (size_t)(p - key)));
	if (txn_find_key(t, name, &number))
		return false;
	txn_add_key_for(t, name, use);
	t->scope.guards++;
	return true;
}

/* Returns whether T has got the guard of a database for NAME. */
static bool
guard_key(struct txn *t, struct slice name)
{
	const struct key_parts key = key_name_parse(name);
	struct slice tag = topology_tag(t->worker->cluster->topology, key.db, key.head);

	if (key_name_is_placed(name)) /* no script asks for it later, so it causes no deadlock */
		return false;
	if (tag.len > KEY_HEAD_MAX)
		tag.len = 0;
	if (tag.len == 0)
		t->scope.reach = TXN_WIDE;
	return add_guard(t, key.db, tag) && tag.len == 0;
}

/* A key without a tag has no guard in its slot, and is rarely in one slot with another key. */
static bool
has_one_untagged_key(const struct txn *t)
{
	return txn_key_count(t) == 1 &&
	    !topology_is_tagged(t->worker->cluster->topology, txn_key_name(t, 0));
}

/* Whether T writes, and has so far only one key without a tag and a receipt at its point. Such a key
 * is a group of its own, and the deputy's guard is all that it needs. So T has one part, and can be
 * repeated. */
static bool
keeps_to_one_key(const struct txn *t)
{
	const size_t count = txn_key_count(t);

	return t->scope.reach == TXN_GROUP && t->options.writes_all && count > 1 &&
	    key_name_is_placed(txn_key_name(t, count - 1)) &&
	    !topology_is_tagged(t->worker->cluster->topology, txn_key_name(t, 0));
}

void
txn_add_guards(struct txn *t)
{
	const bool alone =
	    t->worker->cluster == NULL || topology_is_single(t->worker->cluster->topology);

	if (t->options.expects_one_slot && t->scope.reach == TXN_GROUP && has_one_untagged_key(t))
		t->scope.reach = TXN_CLOSED;
	if (t->scope.reach == TXN_CLOSED || (t->worker->cluster == NULL && t->scope.guards > 0))
		return;
	if (!alone && keeps_to_one_key(t))
		return;
	for (; !alone && t->scope.guarded < txn_key_count(t); t->scope.guarded++)
		if (!(txn_key_at(t, t->scope.guarded)->use & USE_GUARD))
			t->scope.has_widened |= guard_key(t, txn_key_name(t, t->scope.guarded));
	if (t->scope.guards != 1 || t->scope.reach == TXN_WIDE) {
		t->scope.reach = TXN_WIDE;
		t->scope.has_widened |= add_guard(t, alone ? 0 : t->scope.db, SLICE_LITERAL(""));
	}
}

struct part *
txn_wide_part(const struct txn *t)
{
	for (size_t i = txn_key_count(t); t->scope.reach == TXN_WIDE && i-- > 0;)
		if (txn_key_at(t, i)->use & USE_WIDE)
			return &t->parts[txn_key_at(t, i)->part];
	return NULL;
}

/* ---------------------------------------------------------------- further keys */

void
txn_grow(struct txn *t, struct slice name, bool writes)
{
	t->scope.has_widened |= t->scope.reach == TXN_CLOSED;
	txn_open(t, TXN_GROUP, key_name_db(name));
	txn_add_key(t, name, writes);
	txn_add_guards(t);
}
