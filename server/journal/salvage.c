/* server/journal/salvage.c: journal_salvage. It is an ordinary load from a read-only disk, into a
 * store that has room for everything. */
#include <errno.h>
#include <stdio.h>

#include "server/journal/aside.h"
#include "server/journal/impl.h"
#include "server/journal/mixture.h"

/* The store takes only the memory that its items need. One short edit can grow a bitmap to 512 MB. */
#define MEMORY_FACTOR 8u
#define MEMORY_LEAST  ((size_t)2 << 30)

/* Returns NULL, or what went wrong. */
static const char *
load_into_new_store(
    struct journal *j, struct journal_salvage *out, journal_progress *progress, void *context)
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
	if (journal_load(j, out->store, progress, context) == 0)
		return NULL;
	store_free(&out->store);
	return "out of memory";
}

static void
describe(char error[JOURNAL_ERROR_MAX], const char *directory, const char *why)
{
	(void)snprintf(
	    error, JOURNAL_ERROR_MAX, "cannot load the directory %.300s: %s", directory, why);
}

bool
journal_salvage_from(struct journal_salvage *out, struct journal_disk *disk, const char *directory,
    journal_progress *progress, void *context, char error[JOURNAL_ERROR_MAX])
{
	const struct journal_options options = {
	    .directory = directory, .clustered = true, .ends_durable = true, .disk = disk};
	struct journal *j = journal_open(&options, error);
	const char *why;

	*out = (struct journal_salvage){0};
	if (j != NULL && (why = load_into_new_store(j, out, progress, context)) != NULL)
		describe(error, directory, why);
	journal_close(&j);
	return out->store != NULL;
}

bool
journal_salvage(struct journal_salvage *out, const char *directory, char error[JOURNAL_ERROR_MAX])
{
	struct journal_disk *disk = NULL;
	const int result = journal_disk_new_read_only(&disk, directory, aside_end_of(directory));

	*out = (struct journal_salvage){.is_in_use = result == -EWOULDBLOCK};
	if (result != 0)
		describe(
		    error, directory, out->is_in_use ? "a server is using it" : strerror(-result));
	else if (mixture_is_absent(directory, error))
		(void)journal_salvage_from(out, disk, directory, NULL, NULL, error);
	journal_disk_free(&disk);
	return out->store != NULL;
}
