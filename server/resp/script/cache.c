/* server/resp/script/cache.c: see cache.h. */
#include "server/resp/script/cache.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/atomics.h"
#include "server/txn/txn.h"

#define BUSY_MS 100u

struct scripts *
scripts_new(void)
{
	struct scripts *all = calloc(1, sizeof(*all));

	if (all == NULL)
		return NULL;
	all->busy_ms = BUSY_MS;
	lock_init(&all->lock, LOCK_SCRIPTS);
	TAILQ_INIT(&all->ages[false]);
	TAILQ_INIT(&all->ages[true]);
	return all;
}

void
scripts_free(struct scripts **scripts)
{
	if (*scripts == NULL)
		return;
	scripts_flush(*scripts);
	lock_fini(&(*scripts)->lock);
	free(*scripts);
	*scripts = NULL;
}

/* Acquire and release: the last holder frees it after all others have read it. */
void
script_release(struct script **script)
{
	struct script *s = *script;

	*script = NULL;
	while (s != NULL && __atomic_sub_fetch(&s->references, 1, __ATOMIC_ACQ_REL) == 0) {
		struct script *library = s->library;

		free(s);
		s = library;
	}
}

void
script_memo_clear(struct script_memo *memo)
{
	for (unsigned i = 0; i < memo->count; i++) {
		(void)add_relaxed(&memo->scripts[i]->references, memo->runs[i]);
		script_release(&memo->scripts[i]);
	}
	*memo = (struct script_memo){0};
}

/* References are alike, so it does not matter which run has counted itself where. */
void
script_memo_release(struct script_memo *memo, struct script **script)
{
	for (unsigned i = 0; *script != NULL && i < memo->count; i++) {
		if (memo->scripts[i] == *script && memo->runs[i] > 0) {
			memo->runs[i]--;
			*script = NULL;
		}
	}
	script_release(script);
}

static struct script_chain *
chain_of(struct scripts *all, const char *sha)
{
	unsigned hash = 0;

	for (unsigned i = 0; i < 6; i++)
		hash = hash * 31 + ((unsigned char)sha[i] | ' ');
	return &all->chains[hash % SCRIPT_CHAINS];
}

static void
drop_oldest(struct scripts *all) REQUIRES(all->lock)
{
	struct script *s = TAILQ_FIRST(&all->ages[TAILQ_EMPTY(&all->ages[false])]);

	LIST_REMOVE(s, chain);
	TAILQ_REMOVE(&all->ages[s->is_loaded], s, age);
	store_relaxed(&all->count, all->count - 1);
	store_relaxed(&all->changes, all->changes + 1);
	store_relaxed(&all->bytes, all->bytes - s->len);
	script_release(&s);
}

static void
insert(struct scripts *all, struct script *s) REQUIRES(all->lock)
{
	while (all->count == SCRIPTS_MAX || all->bytes + s->len > SCRIPTS_BYTES_MAX)
		drop_oldest(all);
	LIST_INSERT_HEAD(chain_of(all, s->sha), s, chain);
	TAILQ_INSERT_TAIL(&all->ages[s->is_loaded], s, age);
	store_relaxed(&all->count, all->count + 1);
	store_relaxed(&all->changes, all->changes + 1);
	store_relaxed(&all->bytes, all->bytes + s->len);
	s->references++;
}

/* Returns a reference to the script with SHA. If there is none, it adds FRESH, which may be NULL. */
static struct script *
use(struct scripts *all, const char *sha, bool is_loaded, struct script *fresh)
{
	struct script *s;

	lock_take(&all->lock);
	LIST_FOREACH(s, chain_of(all, sha), chain)
		if (strncasecmp(s->sha, sha, SHA_LEN) == 0)
			break;
	if (s == NULL && (s = fresh) != NULL)
		insert(all, s);
	if (s != NULL) {
		TAILQ_REMOVE(&all->ages[s->is_loaded], s, age);
		s->is_loaded |= is_loaded;
		TAILQ_INSERT_TAIL(&all->ages[s->is_loaded], s, age);
		(void)add_relaxed(&s->references, 1);
	}
	lock_release(&all->lock);
	return s;
}

struct script *
scripts_find(struct scripts *all, struct slice sha)
{
	struct script *s = sha.len == SHA_LEN ? use(all, sha.ptr, false, NULL) : NULL;

	if (s != NULL && !load_relaxed(&s->compiles))
		script_release(&s);
	return s;
}

struct script *
scripts_add(struct scripts *all, struct slice text, bool is_loaded, char error[SOURCE_ERROR_MAX])
{
	struct script head = {.references = 1, .len = text.len}, *s, *fresh;

	if (text.len > SOURCE_MAX) {
		(void)snprintf(
		    error, SOURCE_ERROR_MAX, "script is longer than %zu bytes", SOURCE_MAX);
		return NULL;
	}
	source_sha(text, head.sha);
	if ((s = use(all, head.sha, is_loaded, NULL)) != NULL ||
	    !source_shebang(text, &head.shebang, error))
		return s;
	if ((fresh = malloc(sizeof(*fresh) + text.len)) == NULL) {
		(void)snprintf(error, SOURCE_ERROR_MAX, "out of memory");
		return NULL;
	}
	*fresh = head;
	memcpy(fresh->text, text.ptr, text.len);
	fresh->reach = source_keeps_to_keys(script_body(fresh)) ? TXN_CLOSED : TXN_GROUP;
	fresh->order = fresh->reach == TXN_CLOSED ? source_order(script_body(fresh)) : SCRIPT_ALONE;
	s = use(all, head.sha, is_loaded, fresh);
	script_release(&fresh);
	return s;
}

void
scripts_flush(struct scripts *all)
{
	lock_take(&all->lock);
	while (all->count > 0)
		drop_oldest(all);
	lock_release(&all->lock);
}

void
scripts_note_change(struct scripts *all)
{
	lock_take(&all->lock);
	store_relaxed(&all->changes, all->changes + 1);
	lock_release(&all->lock);
}

void
scripts_list_loaded(struct scripts *all, size_t longest, size_t bytes, struct buffer *to)
{
	const struct script *s;

	lock_take(&all->lock);
	for (s = TAILQ_LAST(&all->ages[true], script_list); s != NULL && to->len < bytes;
	     s = TAILQ_PREV(s, script_list, age))
		if (s->len < longest)
			buffer_append_counted(to, slice_of(s->text, s->len));
	lock_release(&all->lock);
}
