/* server/resp/function/news.c: lets a Redis Cluster client make one change on every node.
 *
 * In Redis Cluster each primary has its own libraries, so a client sends FUNCTION LOAD, RESTORE and
 * DELETE to all of them. Here the first command has changed them all. A library that has changed is
 * therefore *news* to a node until a client has asked that node for the change, or a minute is over.
 * A command that would only repeat news succeeds. So a real repetition gets Redis' error on each node.
 */
#include <xxhash.h>

#include "base/monotonic.h"
#include "server/resp/function/impl.h"

#define NEWS_MS 60000u

static uint64_t
hash_of(struct slice name)
{
	return XXH3_64bits(name.ptr, name.len);
}

static void
note(struct functions *f, struct slice name, uint64_t until) REQUIRES(f->lock)
{
	f->news[f->next_news] = (struct library_news){hash_of(name), until};
	f->next_news = (f->next_news + 1) % FUNCTION_NEWS_MAX;
}

void
functions_note_news(struct functions *f, const struct libset *next)
{
	const uint64_t until = monotonic_ms() + NEWS_MS;
	struct slice before = f->libset->libraries, after = next->libraries;
	struct library old, new;

	while (libset_take_dropped(&before, &after, &old))
		note(f, old.name, until);
	while (libset_take_library(&after, &new))
		note(f, new.name, until);
}

bool
functions_have_news(struct functions *f, struct slice name)
{
	const uint64_t hash = hash_of(name), now = monotonic_ms();
	bool has = false;

	lock_take(&f->lock);
	for (unsigned i = 0; i < FUNCTION_NEWS_MAX && !has; i++)
		has = f->news[i].name == hash && f->news[i].until > now;
	lock_release(&f->lock);
	return has;
}

void
functions_drop_news(struct functions *f, struct slice names)
{
	struct slice name;

	while (slice_take_counted(&names, &name)) {
		const uint64_t hash = hash_of(name);

		lock_take(&f->lock);
		for (unsigned i = 0; i < FUNCTION_NEWS_MAX; i++)
			if (f->news[i].name == hash)
				f->news[i].until = 0;
		lock_release(&f->lock);
	}
}

void
functions_drop_all_news(struct functions *f)
{
	lock_take(&f->lock);
	memset(f->news, 0, sizeof(f->news));
	lock_release(&f->lock);
}
