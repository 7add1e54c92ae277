/* t/journal/test_threads.c: the journal's threads on a real directory, while several threads write,
 * delete, touch and evict during snapshots. The log must then load as the store was.
 * It is a plain program, because ThreadSanitizer cannot run Criterion. */
#include <dirent.h>
#include <unistd.h>

#include "t/journal/rig.h"
#include "t/lib/rounds.h"

#define CLIENTS 3u
#define KEYS    2000u
#define CHANGES UNLESS_SANITIZED(8000u, SIZED(4000u, 8000u)) /* by each client */

static struct rig rig;
static char directory[] = "/tmp/ringcache-journal-XXXXXX";

static void
remove_directory(void)
{
	DIR *dir = opendir(directory);
	const struct dirent *entry;

	ASSERT(dir != NULL);
	while ((entry = readdir(dir)) != NULL)
		(void)unlinkat(dirfd(dir), entry->d_name, 0);
	(void)closedir(dir);
	(void)rmdir(directory);
}

static void
wait_until_synced(void)
{
	const uint64_t position = journal_position(rig.journal);

	journal_hurry(rig.journal);
	store_thread_pause();
	while (journal_synced(rig.journal) < position)
		(void)usleep(200);
	store_thread_resume();
}

static void
change(struct random_state *chance)
{
	const unsigned key = (unsigned)random_below(chance, KEYS);
	const uint64_t kind = random_below(chance, 100);
	struct rig_key k;

	if (kind < 75)
		rig_set(&rig, key,
		    (struct rig_item){.id = 1 + (uint32_t)random_below(chance, 1000000),
			.size = (uint32_t)random_below(chance, kind == 0 ? 100000 : 200)});
	else if (kind < 85)
		rig_delete(&rig, key);
	else if (kind < 95)
		rig_touch(&rig, key, 100000);
	else
		(void)store_unlink_older(rig.store, rig_key(&rig, &k, key), STORE_SEQNO_MAX,
		    STORE_EVENT_EVICT, STORE_FROM_SELF);
}

static void *
client(void *chance)
{
	store_thread_join();
	for (unsigned i = 1; i <= CHANGES; i++) {
		change(chance);
		store_thread_quiescent();
		if (i % 500 == 0)
			wait_until_synced();
		if (i % 2000 == 0)
			journal_snapshot(rig.journal);
	}
	store_thread_leave();
	return NULL;
}

static void
run_clients(struct random_state *chance)
{
	struct random_state chances[CLIENTS];
	pthread_t threads[CLIENTS];

	store_thread_pause();
	for (unsigned i = 0; i < CLIENTS; i++) {
		chances[i].state = random_next(chance);
		ASSERT(pthread_create(&threads[i], NULL, client, &chances[i]) == 0);
	}
	for (unsigned i = 0; i < CLIENTS; i++)
		ASSERT(pthread_join(threads[i], NULL) == 0);
	while (rig_stats(&rig).snapshots == 0)
		(void)usleep(1000);
	store_thread_resume();
}

int
main(void)
{
	static struct rig_item before[KEYS];
	struct random_state chance;

	(void)alarm(300);
	random_init(&chance);
	ASSERT(mkdtemp(directory) != NULL);
	rig_init(&rig, random_next(&chance));
	rig.options = (struct journal_options){.directory = directory,
	    .sync = JOURNAL_SYNC_ALWAYS,
	    .buffer_size = 2 << 20,
	    .segment_size = 1 << 20};
	rig.store_options.memory_limit = 64 << 20;
	rig.store_options.threads = CLIENTS;
	rig_start(&rig);
	ASSERT(journal_start(rig.journal) == 0);
	run_clients(&chance);
	for (unsigned key = 0; key < KEYS; key++)
		before[key] = rig_get(&rig, key);
	ASSERT(rig_stats(&rig).errors == 0);
	rig_restart(&rig, RIG_STOP);
	for (unsigned key = 0; key < KEYS; key++) {
		const struct rig_item after = rig_get(&rig, key);

		ASSERT(after.id == before[key].id && after.version == before[key].version &&
		    (after.ttl == 0) == (before[key].ttl == 0));
	}
	rig_end(&rig, RIG_STOP);
	rig_fini(&rig);
	remove_directory();
	return 0;
}
