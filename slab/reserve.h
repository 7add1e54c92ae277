/* slab/reserve.h: a range of addresses that gets memory from its start as it grows.
 *
 * What lies in it never moves, and is never unmapped while the range lives. So readers without a
 * lock can hold stale addresses into it. Threads that share a range grow it one at a time or at
 * once; only one of them prefaults.
 */
#ifndef SLAB_RESERVE_H
#define SLAB_RESERVE_H

#include <stdbool.h>
#include <stddef.h>

#define HUGE_PAGE (2u << 20)

struct reserve {
	char *base;       /* aligned to 2 MiB */
	size_t size;      /* bytes of addresses */
	size_t committed; /* atomic: usable bytes from BASE on */
	size_t touched;   /* atomic: bytes from BASE on that were faulted in */
	void *mapping;
	size_t mapping_size;
	bool shared;  /* its memory is that of a file */
	bool thrifty; /* takes no memory for what is not used yet */
};

/* The size to which reserve_init rounds SIZE up. */
size_t reserve_round(size_t size);

/* Reserves SIZE bytes of addresses; 0 or a negative errno. With FD (else -1) the range maps that
 * file, which must have the rounded size; FD stays the caller's. The system may use a huge page in
 * a THRIFTY range only where all of it is in use, in any other with the first touch. reserve_fini
 * unmaps the range. */
int reserve_init(struct reserve *r, size_t size, int fd, bool thrifty);
void reserve_fini(struct reserve *r);

/* Makes the first BYTES usable; new ones are zero. False where the system refuses. */
bool reserve_grow(struct reserve *r, size_t bytes);

/* Prefaults AHEAD bytes behind the first USED ones if less than half of that is there. Else some
 * request would wait while the system finds and clears a huge page, which takes up to milliseconds.
 * One thread at a time. */
void reserve_prefault(struct reserve *r, size_t used, size_t ahead);

/* Prefaults up to the offset END. Threads that call it at once take different huge pages. */
void reserve_prefault_shared(struct reserve *r, size_t end);

/* Whether less than half of AHEAD bytes behind the first USED ones are prefaulted. */
bool reserve_lags(const struct reserve *r, size_t used, size_t ahead);

/* Keeps the range from lagging at USED and AHEAD without prefaulting: the next bytes get small pages,
 * as requests touch them. Any thread may call this. */
void reserve_defer(struct reserve *r, size_t used, size_t ahead);

/* Notes that requests have used the first BYTES, and so faulted them in themselves. For the thread
 * that calls reserve_prefault. */
void reserve_touched(struct reserve *r, size_t bytes);

/* Lets the range have explicit huge pages, before any of it is committed. False, and nothing is
 * changed, where the system has too few, and for a file. */
bool reserve_huge(struct reserve *r);

/* Keeps huge pages out of a committed range of which little will be touched. */
void reserve_sparse(const struct reserve *r);

/* The range will hardly be used beyond its first BYTES, so no huge page may lie across that point. */
void reserve_end_at(const struct reserve *r, size_t bytes);

/* Allows or forbids a huge page for the HUGE_PAGE bytes around OFFSET. */
void reserve_allow_huge(const struct reserve *r, size_t offset, bool is_allowed);

/* Faults in N committed bytes at OFFSET. */
void reserve_touch(const struct reserve *r, size_t offset, size_t n);

/* Gives the memory of N committed bytes at OFFSET back to the system. They read as zeroes until
 * they are written again. */
void reserve_release(const struct reserve *r, size_t offset, size_t n);

#endif
