/* server/replicate/partial/changed_keys.c: see changed_keys.h.
 *
 *	 0     2    3
 *	 +-----+----+-----+
 *	 | tag | nk | key |      TAG is a part of the key's hash; NK is the length of the key
 *	 +-----+----+-----+
 */
#include "server/replicate/partial/changed_keys.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/assert.h"

#define ENTRY_HEAD 3u

/* The bytes of an average step when the set is full. Each new key is compared with all of its step. */
#define STEP_BYTES 1024u

struct changed_step {
	char *entries;
	uint32_t len, capacity;
};

void
changed_keys_init(struct changed_keys *set, size_t limit)
{
	const uint32_t per_share = (uint32_t)MAX(limit / STEP_BYTES / CHANGED_SHARES, 1);

	*set = (struct changed_keys){.limit = limit, .steps = per_share * CHANGED_SHARES};
	for (unsigned i = 0; i < CHANGED_SHARES; i++)
		lock_init(&set->shares[i].lock, LOCK_CHANGED_KEYS);
}

void
changed_keys_fini(struct changed_keys *set)
{
	changed_keys_close(set);
	for (unsigned i = 0; i < CHANGED_SHARES; i++)
		lock_fini(&set->shares[i].lock);
}

void
changed_keys_open(struct changed_keys *set)
{
	ASSERT(!set->is_open && load_relaxed(&set->bytes) == 0);
	store_relaxed(&set->is_incomplete, false);
	store_release(&set->is_open, true);
}

/* A thread that takes a share's lock after this one finds the set closed. */
void
changed_keys_close(struct changed_keys *set)
{
	store_relaxed(&set->is_open, false);
	for (struct changed_share *s = set->shares; s < set->shares + CHANGED_SHARES; s++) {
		struct changed_step *steps;

		lock_take(&s->lock);
		steps = s->steps;
		s->steps = NULL;
		lock_release(&s->lock);
		for (uint32_t i = 0; steps != NULL && i < set->steps / CHANGED_SHARES; i++)
			free(steps[i].entries);
		free(steps);
	}
	store_relaxed(&set->bytes, 0);
}

static bool
step_has(const struct changed_step *step, const char *head, const struct store_key *key)
{
	for (uint32_t at = 0; at < step->len;) {
		const char *entry = step->entries + at;

		if (memcmp(entry, head, ENTRY_HEAD) == 0 &&
		    memcmp(entry + ENTRY_HEAD, key->data, key->len) == 0)
			return true;
		at += ENTRY_HEAD + (unsigned char)entry[ENTRY_HEAD - 1];
	}
	return false;
}

static bool
step_reserve(struct changed_keys *set, struct changed_step *step, uint32_t size)
{
	const uint32_t capacity = step->len + step->len / 4 + size;
	char *entries;

	if (size <= step->capacity - step->len)
		return true;
	if (load_relaxed(&set->bytes) + capacity - step->capacity > set->limit ||
	    (entries = realloc(step->entries, capacity)) == NULL)
		return false;
	(void)add_relaxed(&set->bytes, capacity - step->capacity);
	step->entries = entries;
	step->capacity = capacity;
	return true;
}

static bool
share_add(struct changed_keys *set, struct changed_share *share, uint32_t index,
    const struct store_key *key)
{
	const char head[ENTRY_HEAD] = {(char)key->hash, (char)(key->hash >> 8), (char)key->len};
	struct changed_step *step;

	if (share->steps == NULL)
		share->steps = calloc(set->steps / CHANGED_SHARES, sizeof(*share->steps));
	if (share->steps == NULL)
		return false;
	step = &share->steps[index];
	if (step_has(step, head, key))
		return true;
	if (!step_reserve(set, step, ENTRY_HEAD + key->len))
		return false;
	memcpy(mempcpy(step->entries + step->len, head, ENTRY_HEAD), key->data, key->len);
	step->len += ENTRY_HEAD + key->len;
	return true;
}

void
changed_keys_add(struct changed_keys *set, const struct store_key *key)
{
	const uint32_t step = changed_keys_step(set, key->hash);
	struct changed_share *share = &set->shares[step % CHANGED_SHARES];

	ASSERT(key->len > 0 && key->len <= STORE_KEY_MAX);
	if (load_relaxed(&set->is_incomplete))
		return;
	lock_take(&share->lock);
	if (load_acquire(&set->is_open) && !share_add(set, share, step / CHANGED_SHARES, key))
		store_relaxed(&set->is_incomplete, true);
	lock_release(&share->lock);
}

void
changed_keys_read(struct changed_keys *set, uint32_t step, struct buffer *to)
{
	struct changed_share *share = &set->shares[step % CHANGED_SHARES];

	ASSERT(step < set->steps);
	lock_take(&share->lock);
	if (share->steps != NULL) {
		const struct changed_step *from = &share->steps[step / CHANGED_SHARES];

		if (from->len > 0)
			buffer_append(to, slice_of(from->entries, from->len));
	}
	lock_release(&share->lock);
}

bool
changed_keys_take(struct slice *from, struct slice *key)
{
	if (from->len == 0)
		return false;
	*key = slice_of(from->ptr + ENTRY_HEAD, (unsigned char)from->ptr[ENTRY_HEAD - 1]);
	ASSERT(ENTRY_HEAD + key->len <= from->len);
	slice_advance(from, ENTRY_HEAD + key->len);
	return true;
}
