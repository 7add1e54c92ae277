/* server/journal/salvage.c: journal_salvage. It is an ordinary load from a read-only disk, into a
 * store that has room for everything. */
#include <errno.h>
#include <stdio.h>

#include "server/journal/aside.h"
#include "server/journal/impl.h"

/* The store takes only the memory that its items need. */
#define MEMORY_FACTOR 8u
#define MEMORY_LEAST  ((size_t)256 << 20)

/* Returns NULL, or what went wrong. */
static const char *
load_into_new_store(struct journal *j, struct journal_salvage *out)
{
	const struct store_options options = {
	    .memory_limit = MEMORY_LEAST + MEMORY_FACTOR * j->disk_bytes,
	    .item_size_max = STORE_VALUE_MAX,
	    .eviction = STORE_EVICT_NONE,
	    .hash_seed = j->id};
	const char *why = "";

	if (!j->exists)
		return "it has no journal";
	if (store_new(&out->store, &options, &why) != 0)
		return "out of memory";
	j->salvage = out;
	if (journal_load(j, out->store, NULL, NULL) == 0)
		return NULL;
	store_free(&out->store);
	return "out of memory";
}

bool
journal_salvage(struct journal_salvage *out, const char *directory, char error[JOURNAL_ERROR_MAX])
{
	struct journal_options options = {
	    .directory = directory, .clustered = true, .ends_durable = true};
	const int result =
	    journal_disk_new_read_only(&options.disk, directory, aside_end_of(directory));
	struct journal *j = result == 0 ? journal_open(&options, error) : NULL;
	const char *why = NULL;

	*out = (struct journal_salvage){0};
	if (result != 0)
		why = result == -EWOULDBLOCK ? "a server is using it" : strerror(-result);
	else if (j != NULL)
		why = load_into_new_store(j, out);
	if (why != NULL)
		(void)snprintf(error, JOURNAL_ERROR_MAX, "cannot load the directory %.300s: %s",
		    directory, why);
	journal_close(&j);
	journal_disk_free(&options.disk);
	return out->store != NULL;
}
