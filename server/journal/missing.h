/* server/journal/missing.h: finds out how many items a load has lost.
 *
 * An item that the replay drops is not lost if the log later deletes or replaces it, or if it has
 * expired. So a table follows the dropped keys to the end of the log. Beyond 65,536 keys it follows
 * a sample of them. Only the loading thread calls these functions. */
#ifndef SERVER_JOURNAL_MISSING_H
#define SERVER_JOURNAL_MISSING_H

#include "cluster/logfile.h"
#include "slab/store.h"
#include "slab/structure.h"

struct journal;

enum missing_cause {
	MISSING_NOT,
	MISSING_REFUSED,
	MISSING_EVICTED,
	MISSING_DAMAGED,
	MISSING_FOREIGN,
	MISSING_BASE,  /* the load has flushed the item that an edit builds on */
	MISSING_FLASH, /* the flash file lacks the value */
	MISSING_CAUSES
};

/* What a load would have needed for the records that the store has refused. */
struct missing_needs {
	uint64_t bytes;   /* more memory; an estimate that errs on the high side */
	uint64_t largest; /* the bytes of the largest record */
	bool exceeds_item_max, exceeds_key_max;
};

/* Zeroed at first. */
struct missing {
	struct missing_key *keys; /* NULL until the first drop */
	uint32_t used;
	unsigned shift; /* the sample has one key of 2^SHIFT */
	bool has_refused, is_inexact;
	struct missing_needs needs;
};

/* The item of KEY is dropped. VIEW is NULL if the store has refused the present record. */
void missing_add(struct missing *m, const struct store_key *key, const struct store_view *view,
    enum missing_cause cause);

/* The store has refused a record of KEY for the reason WHY. Its item is about to be dropped. */
void missing_add_refused(struct journal *j, const struct store_key *key, enum structure_result why);

/* The item of SOURCE has been renamed to KEY. If it was dropped, KEY is missing for the same cause. */
void missing_rename(struct missing *m, const struct store_key *source, const struct store_key *key);

/* All items in J's store are about to be dropped. */
void missing_add_all(struct journal *j, enum missing_cause cause);

/* RECORD has been applied. Call it only if j->missing.keys is set. */
void missing_follow(
    struct journal *j, const struct store_key *key, const struct logfile_record *record);

/* After the replay: the number of items that the store has refused. 0 is certain. */
uint64_t missing_refused(const struct journal *j);

/* Likewise, the items whose values the flash file lacks. */
uint64_t missing_on_flash(const struct journal *j);

/* After the replay: counts the losses, and sets the log aside if it has lost items. DAMAGED: a part
 * of the log was unreadable. PARTIAL: its writer had left out values. */
void missing_report(struct journal *j, bool damaged, bool partial);

void missing_fini(struct missing *m);

#endif
