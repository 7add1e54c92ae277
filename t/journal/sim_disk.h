/* t/journal/sim_disk.h: a disk in memory that is as unkind as POSIX allows.
 *
 * A file has two versions: the one that reads see, and the one on the medium. At a power loss each
 * unsynced sector, size, creation, move and deletion reaches the medium or not, independently of the
 * others. A failed sync drops sectors and calls them clean, as Linux does. Time stands still unless
 * the test moves it. */
#ifndef T_JOURNAL_SIM_DISK_H
#define T_JOURNAL_SIM_DISK_H

#include "server/journal/disk.h"
#include "t/lib/random.h"

#define SIM_FILES_MAX 512

enum {
	SIM_WRITE = 1,
	SIM_SYNC = 2,
	SIM_CREATE = 4,
	SIM_REMOVE = 8,
	SIM_SYNC_DIRECTORY = 16,
	SIM_READ = 32,
	SIM_ALL_CHANGES = 31,
};

struct sim_file {
	uint32_t number; /* 0 = a free entry */
	bool listed, listed_on_medium;
	bool retained, retained_on_medium; /* the same for the subdirectory */
	uint32_t left_at;
	bool cache_differs; /* from MEDIUM, in sectors that are not dirty */
	char *bytes, *medium;
	bool *dirty; /* by sector */
	size_t size, medium_size, room, allocated;
	unsigned opened;
};

struct sim_disk {
	struct journal_disk calls;
	struct random_state chance;
	struct sim_file files[SIM_FILES_MAX];
	unsigned file_count;

	bool has_marker;
	char marker[32], marker_on_medium[32];

	uint64_t now_us;
	int64_t wall_step; /* seconds by which the wall clock was set */
	size_t capacity;   /* bytes; 0 = no limit */
	bool hides_space;  /* CAPACITY is a quota, which shows only in errors */

	unsigned failing;     /* the calls that fail with EIO ... */
	unsigned fail_one_in; /* ... once in so many; 0 = always */

	/* The process dies in call number CRASH_AT; 0 = never. Later calls fail and do nothing. */
	uint64_t call_count, crash_at;
	bool dead;

	/* Runs before and after each write and sync, as other threads would. */
	void (*meanwhile)(void *context);
	void *context;
};

void sim_disk_init(struct sim_disk *d, uint64_t seed);
void sim_disk_fini(struct sim_disk *d);

/* Makes COPY a snapshot of D, with no open files. */
void sim_disk_copy(struct sim_disk *copy, const struct sim_disk *d);

/* Gives D the calls for the marker of --durable. */
void sim_disk_allow_marker(struct sim_disk *d);

/* Prepares D for the next process. Without POWER_LOSS the kernel's cache survives. */
void sim_disk_restart(struct sim_disk *d, bool power_loss);

/* Returns the file of that segment, or NULL. */
struct sim_file *sim_disk_find(struct sim_disk *d, uint32_t number);
struct sim_file *sim_disk_find_retained(struct sim_disk *d, uint32_t number);

/* Returns the Nth oldest file; -1 is the newest. NULL if there are too few. */
struct sim_file *sim_disk_nth(struct sim_disk *d, int n);

/* Changes to the medium behind the journal's back. */
void sim_file_flip(struct sim_file *f, size_t offset);
void sim_file_resize(struct sim_file *f, size_t size);
void sim_file_delete(struct sim_file *f);

size_t sim_disk_used(const struct sim_disk *d);

#endif
