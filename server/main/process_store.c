/* server/main/process_store.c: opens the item store at startup and saves it at shutdown. See
 * process.h. */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/random.h>
#include <time.h>

#include "base/assert.h"
#include "base/log.h"
#include "base/losses.h"
#include "base/machine.h"
#include "server/command/delivery.h"
#include "server/core/container.h"
#include "server/flash/flash.h"
#include "server/main/daemon.h"
#include "server/main/load_report.h"
#include "server/main/process.h"
#include "server/membership/membership.h"
#include "server/pools/pools.h"
#include "slab/store.h"

/* A smaller store loads within a second or two, and has no memory to spare for more threads. */
#define PARALLEL_LOAD_LEAST ((size_t)512 << 20)

static uint64_t
read_clock(void *clock)
{
	return clock_ms(clock);
}

static uint64_t
random_number(void)
{
	uint64_t number;

	ASSERT(getrandom(&number, sizeof(number), 0) == (ssize_t)sizeof(number));
	return number;
}

/* What became of the memory file. The clock goes on where the saved items' was. */
static void
take_up_clock(struct process *p)
{
	const char *why;
	bool restarted = store_restarted(p->store, &why);
	struct store_stats stats;

	if (store_epoch(p->store) != 0)
		clock_resume(&p->clock, store_epoch(p->store), store_clock(p->store));
	else
		clock_init(&p->clock,
		    restarted || p->journal != NULL ? store_clock(p->store) : CLOCK_BEGIN);
	store_epoch_set(p->store, clock_epoch_ms(&p->clock));
	if (restarted && p->redis_load != NULL) {
		log_warn("not loading Redis' data, because this is a warm restart");
		end_redis_load(p);
	}
	if (restarted) {
		store_stats(p->store, &stats);
		log_info("restarted with %llu items from %s", (unsigned long long)stats.items,
		    p->settings.memory_file);
	} else if (why != NULL) {
		log_warn("cannot restore the cache from %s, starting empty: %s",
		    p->settings.memory_file, why);
	}
}

static void
warn_of_missing_databases(const struct process *p)
{
	const unsigned count = settings_databases(&p->settings);
	unsigned end = store_databases_end(p->store);

	if (p->settings.databases > count)
		log_warn("databases is %u, but the limit is %u: SELECT %u and above will fail",
		    p->settings.databases, count, count);
	while (end > count && store_keyspace(p->store, end - 1).keys == 0)
		end--;
	if (end > count)
		log_warn(
		    "database %u has keys, which clients cannot reach until you restart with --databases=%u or more",
		    end - 1, end);
}

/* Returns what a step returns. */
static int
prepare_store(struct process *p)
{
	const struct settings *s = &p->settings;
	int status;

	if (s->memory_file != NULL && !store_can_save(p->store))
		log_warn(
		    "not enough space for %s.meta, so the cache will not survive a restart; make the tmpfs a few megabytes larger than -m",
		    s->memory_file);
	store_automove_set(p->store, s->slab_automove);
	container_attach(p->container, p->store);
	flash_attach(p->flash, p->store);
	status = load_pools(p);
	if (status == 0 && p->journal != NULL)
		status = load_journal(p);
	if (status != 0) {
		pools_free(&p->pools);
		store_free(&p->store);
		return status;
	}
	warn_of_missing_databases(p);
	take_up_clock(p);
	store_clock_set(p->store, clock_now(&p->clock));
	store_clock_source_set(p->store, read_clock, &p->clock);
	if (s->large_pages && !store_has_huge_pages(p->store))
		log_warn("-L: explicit huge pages are unavailable; using transparent huge pages");
	return 0;
}

/* Signals wait for the end of the load, because only a store that is whole can be saved again. */
static void
on_progress(void *report, uint64_t done, uint64_t total)
{
	struct load_report *r = report;

	if (load_report_advance(r, done, total))
		load_gate_advance(&r->process->load_gate, done, total);
}

int
open_store(struct process *p)
{
	struct store_options options;
	struct load_report report;
	const char *error = "";
	int result;

	settings_store_options(&p->settings, &options);
	options.has_sections = p->cluster != NULL;
	if (options.memory_limit >= PARALLEL_LOAD_LEAST)
		options.load_threads = MIN(options.threads, machine_cores());
	options.wall = (uint64_t)time(NULL);
	p->hash_seed = random_number();
	peek_region(p);
	options.hash_seed = p->hash_seed;
	if (options.memory_file != NULL)
		allow_long_work(p);
	options.on_load = on_progress;
	options.load_context = &report;
	load_report_init(&report, p, "memory file",
	    options.memory_file != NULL && store_saved_format(options.memory_file) != 0);
	store_thread_join();
	result = store_new(&p->store, &options, &error);
	load_report_fini(&report);
	if (result != 0)
		log_error("cannot create the item store: %s: %s", error, strerror(-result));
	result = result == 0 ? prepare_store(p) : EXIT_FAILURE;
	store_thread_leave();
	return result;
}

/* Completes the memory file, if there is one, for the next start. Every stop does that, also that of a start which has failed:
 * the file was taken over and would be worth nothing otherwise. A part of Redis' data is not saved. */
static void
save_store(struct process *p)
{
	const uint64_t stop_id = random_number();
	struct store_section sections[] = {
	    {.type = STORE_SECTION_CLUSTER}, {.type = SECTION_STOP_ID}};
	int result;

	if (p->settings.memory_file == NULL || p->redis_load != NULL)
		return;
	if (p->cluster != NULL)
		sections[0].bytes = membership_save(p->cluster, p->store);
	if (p->has_saved_region)
		sections[1].bytes = slice_of((const char *)&stop_id, sizeof(stop_id));
	result = store_save(p->store, (uint64_t)time(NULL), sections, 2);
	seal_region(p, stop_id);
	if (result == 0)
		log_info("saved the cache to %s for a warm restart", p->settings.memory_file);
	else
		log_error(
		    "cannot save the cache to %s: %s", p->settings.memory_file, strerror(-result));
}

void
close_store(struct process *p)
{
	store_thread_join();
	save_store(p);
	if (p->journal != NULL && p->cluster != NULL)
		(void)membership_save(p->cluster, p->store);
	close_journal(p);
	losses_log(0);
	delivery_log();
	pools_free(&p->pools);
	store_free(&p->store);
	store_thread_leave();
}
