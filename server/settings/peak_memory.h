/* server/settings/peak_memory.h: how much memory a node can need. The manual (doc/memory.md)
 * and the Helm chart have the same formula. */
#ifndef SERVER_SETTINGS_PEAK_MEMORY_H
#define SERVER_SETTINGS_PEAK_MEMORY_H

#include <stdbool.h>
#include <stdint.h>

struct settings;

#define MEMORY_BUDGET_MIN (UINT64_C(256) << 20)

/* In bytes. */
struct peak_memory {
	uint64_t steady;     /* when it is full of items, and its clients send short commands */
	uint64_t at_ceiling; /* the same, when replication or a load has filled it to the ceiling */
	uint64_t peak;       /* when its clients also use up every budget at once */
};

/* What a process takes when it holds ITEMS bytes of items. */
uint64_t peak_memory_steady(const struct settings *s, uint64_t items);

/* CEILING is that of peak_memory_ceiling. */
struct peak_memory peak_memory_of(const struct settings *s, uint64_t ceiling);

/* The memory ceiling (slab/headroom/memory_ceiling.h) of a process that may use MEMORY bytes, once
 * a pool keeps items, or 0. It exceeds the memory limit only with peers or a journal, and if the
 * store can grow. By default, a node at its ceiling leaves an eighth of MEMORY for the budgets. */
uint64_t peak_memory_ceiling(const struct settings *s, uint64_t memory);

/* Whether no setting asks the node to keep every item that it was sent. */
bool peak_memory_is_plain_cache(const struct settings *s);

/* The smallest cgroup limit for a full node with the memory limit LIMIT, and its write reserve if it
 * HAS_RESERVE. SIZED_FOR is the limit with which a running node has started, or 0. */
uint64_t peak_memory_needed(
    const struct settings *s, uint64_t sized_for, uint64_t limit, bool has_reserve);

/* What the items and their tables may take in a container that has SPARE bytes more than needed. */
uint64_t peak_memory_room(const struct settings *s, uint64_t limit, uint64_t spare);

/* The inverse of peak_memory_needed: the largest limit that fits MEMORY, in whole MiB, but at
 * least 8 MiB. */
uint64_t peak_memory_largest(
    const struct settings *s, uint64_t sized_for, uint64_t memory, bool has_reserve);

/* The default memory limit of a Redis profile. A standalone server has a container to itself, and
 * takes all that fits. Otherwise a full node and its reserve take three quarters of MEMORY, and leave
 * the rest to other processes, or to replication and the ceiling. No LIVE setting of S matters. */
uint64_t peak_memory_fit(const struct settings *s, uint64_t memory, bool is_container);

/* The size of the journal's buffer: a power of two. It grows with the workers, which fill it faster
 * while the disk stalls, but not beyond a sixteenth of the memory limit. A durable log always has
 * the smallest size; see journal_options. */
uint64_t peak_memory_journal(const struct settings *s);

/* Whether that buffer takes memory only for the records that it holds. That costs the journal's
 * writer some time, so the largest nodes keep all of it. */
bool peak_memory_journal_is_sparse(const struct settings *s);

/* The bytes of changes that may wait for a sync, in that buffer and in the page cache. */
uint64_t peak_memory_unsynced(const struct settings *s);

/* The bytes of one worker's buffers for large receives: a power of two. */
uint64_t peak_memory_receive(const struct settings *s);

/* What the program, its threads, their buffers and the journal take. */
uint64_t peak_memory_program(const struct settings *s);

/* The size of the region log: --region-backlog, whose default is at most an eighth of -m. The table of
 * recent changes takes another half of it. */
uint64_t peak_memory_region_log(const struct settings *s);

/* The size of the budget for input, and of that for transactions, with the memory limit LIMIT. */
uint64_t peak_memory_budget(uint64_t limit);

#endif
