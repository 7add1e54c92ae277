/* server/core/hotkeys.h: which keys clients ask for most at this moment.
 *
 * A worker keeps samples of the keys that it reads and writes: one of every so many, at distances of chance, so that no
 * order of requests hides a key. The more it has to do, the longer the distances are: it takes some thousand samples a
 * second at most, and all keys where it has little to do. Who wants to know counts the samples of the last HOTKEYS_MS:
 *
 *	worker    hotkeys_count   one of many: hotkeys_sample -> ring of samples
 *	asker     ranking_new, ranking_add for the hotkeys of each worker, ranking_top
 *
 * This is sampling from a moving window, of all samples that fall into it (B. Babcock, M. Datar, R. Motwani, "Sampling
 * from a Moving Window over Streaming Data", SODA 2002). Summaries with a counter for each key, such as Space-Saving (A.
 * Metwally, D. Agrawal, A. El Abbadi, ICDT 2005), need a look-up for each sample, and do not forget what is over.
 */
#ifndef SERVER_CORE_HOTKEYS_H
#define SERVER_CORE_HOTKEYS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/assert.h"
#include "slab/store.h"

/* A request counts the less the older it is, and not at all after this time. */
#define HOTKEYS_MS 2000u

/* How many keys ranking_top finds. */
#define HOTKEYS_TOP 20u

/* CACHED is a read of a cached copy on another node. It ranks the key, but is in no rate, because
 * that node reports it. */
enum hotkeys_kind { HOTKEYS_READ, HOTKEYS_WRITE, HOTKEYS_CACHED, HOTKEYS_KINDS };

/* The samples of one worker. */
struct hotkeys {
	/* The worker's own. */
	int32_t skip;      /* keys that are passed over before the next sample */
	uint32_t distance; /* a sample stands for so many keys */
	uint32_t second;   /* when the last turn began */
	uint32_t left;     /* samples until the clock is read */
	uint32_t clock;    /* samples for which it is read at a time */
	uint32_t samples;  /* since BEGAN, in milliseconds; END was BEGAN_AT then */
	uint32_t singles;  /* samples since then that were requested alone */
	uint32_t turns;    /* since then */
	uint64_t began, began_at;
	uint64_t seen;  /* END when SECOND began */
	uint64_t about; /* the part of a sample's last word that stays */
	uint64_t chance;

	/* The worker writes these, other threads read them: see hotkeys.c. */
	uint64_t *ring;
	uint64_t taken; /* atomic: words that are written, or being written */
	uint64_t end;   /* atomic: words that are written */

	uint64_t visited; /* END at the last hotkeys_reads, whose caller owns this */
	uint64_t summed;  /* the same for hotkeys_uses */
};

/* False where memory is out. SEED makes the distances. */
bool hotkeys_init(struct hotkeys *h, uint64_t seed);
void hotkeys_fini(struct hotkeys *h);

/* The fast half of hotkeys_count. If it returns true, hotkeys_sample must follow. */
static ALWAYS_INLINE bool
hotkeys_is_due(struct hotkeys *h, unsigned n)
{
	return (h->skip -= (int32_t)n) < 0;
}

/* The slow half of hotkeys_count: takes samples of the N keys, with which SKIP has fallen below 0. */
void hotkeys_sample(struct hotkeys *h, const struct store_key *keys, unsigned n,
    enum hotkeys_kind kind, uint64_t missed);

/* The worker has read or written N keys, which are hashed: 64 at most. MISSED has a bit for each that was read in vain. */
static ALWAYS_INLINE void
hotkeys_count(struct hotkeys *h, const struct store_key *keys, unsigned n, enum hotkeys_kind kind,
    uint64_t missed)
{
	if (unlikely(hotkeys_is_due(h, n)))
		hotkeys_sample(h, keys, n, kind, missed);
}

/* A holder has served KEY so many TIMES. */
void hotkeys_add(
    struct hotkeys *h, const struct store_key *key, uint64_t times, enum hotkeys_kind kind);

/* A turn of the worker begins at the second NOW. One that had much to do and has little now begins anew: its next sample
 * would be far off. */
static inline void
hotkeys_turn(struct hotkeys *h, uint32_t now)
{
	h->turns++;
	if (likely(h->second == now))
		return;
	if (h->end == h->seen) {
		h->distance = 1;
		h->skip = 0;
	}
	h->samples -= h->left;
	h->left = 0;
	h->seen = h->end;
	h->second = now;
}

/* ---------------------------------------------------------------- for who asks: any thread */

/* Shows VISIT the samples of reads that H's worker has taken since the last call, the newest first: each stands for so many
 * READS of keys like this one. Samples are there for HOTKEYS_MS. One thread at a time calls it. */
typedef void hotkeys_visitor(void *context, struct slice key, uint32_t reads, bool hit);
void hotkeys_reads(struct hotkeys *h, hotkeys_visitor *visit, void *context);

/* The same for the samples of all kinds, by the hashes of their keys. */
void hotkeys_uses(
    struct hotkeys *h, void (*visit)(void *context, uint64_t hash, uint32_t uses), void *context);

struct hotkeys_key {
	uint64_t reads, writes; /* a second */
	size_t len;
	char name[STORE_KEY_MAX];
};

struct ranking;

/* Makes an empty ranking, as of NOW in milliseconds, for the samples of so many workers. NULL where memory is out. */
struct ranking *ranking_new(unsigned workers, uint64_t now);
void ranking_free(struct ranking **ranking);

/* Counts the samples of H, whose worker goes on meanwhile. Some 0.1 ms. */
void ranking_add(struct ranking *ranking, struct hotkeys *h);

/* Finds the keys that are asked for most, the first one first; returns how many. A key of which fewer than three samples
 * were taken counts only where all keys are samples: it may be there by chance. The workers' samples must still be there. */
unsigned ranking_top(struct ranking *ranking, struct hotkeys_key top[HOTKEYS_TOP]);

/* Returns how many keys are asked for in a second, hot or not. */
uint64_t ranking_rate(const struct ranking *ranking);

#endif
