/* server/txn/message.c: reads the messages of a branch; see branch.h. */
#include "base/progress.h"
#include "server/core/protocol.h"
#include "server/txn/impl.h"

#define KEY_WORK 128u /* as progress: hashing a key, and what the caller does with it */

bool
branch_take_name(struct slice *keys, struct branch_key *k)
{
	size_t len = keys->len >= 2 ? (unsigned char)keys->ptr[1] : 0;

	if (len == 0 || len > STORE_KEY_MAX || keys->len - 2 < len)
		return false;
	k->use = (unsigned char)keys->ptr[0];
	k->guards_writes = (k->use & USE_GUARD) && (k->use & USE_WRITES);
	if (k->guards_writes)
		k->use &= ~(unsigned)USE_WRITES;
	k->key = (struct store_key){.data = keys->ptr + 2, .len = (uint16_t)len};
	slice_advance(keys, 2 + len);
	return !(k->use & (USE_WATCH | USE_CHECK)) || slice_take_u64(keys, &k->place);
}

bool
branch_take_key(const struct branch *b, struct slice *keys, struct branch_key *k)
{
	if (!branch_take_name(keys, k))
		return false;
	k->key = store_key(b->worker->store, k->key.data, k->key.len);
	progress_add(KEY_WORK);
	return true;
}

void
branch_add_locks(const struct branch *b, struct store_claim *claim)
{
	struct store_key few[WORKER_BATCH];
	struct slice keys = b->wanted;
	struct branch_key k;
	unsigned n = 0;

	while (n < WORKER_BATCH && branch_take_name(&keys, &k))
		few[n++] = k.key;
	store_prepare(b->worker->store, few, n);
	for (unsigned i = 0; i < n; i++)
		claim->locks[claim->count++].note.hash = few[i].hash;
	while (branch_take_key(b, &keys, &k))
		claim->locks[claim->count++].note.hash = k.key.hash;
}

static bool
are_steps(struct slice steps)
{
	struct slice step;

	while (steps.len > 0)
		if (!slice_take_counted(&steps, &step))
			return false;
	return true;
}

/* Takes the keys off the front of b->steps. */
static bool
read_keys(struct branch *b)
{
	struct branch_key k;

	if (!slice_take_counted(&b->steps, &b->wanted))
		return false;
	b->uses = 0;
	b->wanted_count = 0;
	for (struct slice keys = b->wanted; keys.len > 0; b->wanted_count++) {
		if (!branch_take_name(&keys, &k))
			return false;
		b->uses |= k.use;
		b->guards_writes |= k.guards_writes;
	}
	b->is_gated = b->writes;
	b->writes |= b->uses & USE_WRITES;
	return true;
}

void
branch_add_keys(struct branch *b, struct slice keys)
{
	if (b->all_keys.len == 0)
		buffer_append(&b->all_keys, b->keys);
	buffer_append(&b->all_keys, keys);
	b->keys = buffer_bytes(&b->all_keys);
	b->lost_reply |= b->all_keys.failed;
}

void
branch_drop_wanted(struct branch *b)
{
	ASSERT(b->state == BRANCH_HOLDING && (b->asked & ASK_GROW));
	if (!b->all_keys.failed)
		b->keys.len = b->all_keys.len -= b->wanted.len;
	b->wanted.len = b->wanted_count = 0;
	b->writes = b->is_gated;
}

bool
branch_read_later(struct branch *b)
{
	if (!(b->asked & ASK_GROW))
		return are_steps(b->steps);
	if (!read_keys(b) || b->steps.len > 0)
		return false;
	branch_add_keys(b, b->wanted);
	return true;
}

bool
branch_read_first(struct branch *b)
{
	b->steps = buffer_bytes(&b->first);
	if (!origin_read(FORWARD_FLAG_ORIGIN, &b->steps, &b->origin) ||
	    b->worker->server->protocols[b->origin.protocol]->run_step == NULL ||
	    !slice_take_u64(&b->steps, &b->watch) || !read_keys(b))
		return false;
	if ((b->wait.skips_values = b->watch == WATCH_SKIPS_VALUES))
		b->watch = 0;
	b->keys = b->wanted;
	return are_steps(b->steps);
}
