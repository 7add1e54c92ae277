/* slab/tree/due.h: what the rest of the store does for the walks of due.c. */
#ifndef SLAB_TREE_DUE_H
#define SLAB_TREE_DUE_H

#include "slab/store.h"

/* The expiring hash REF was changed or moved. The caller holds its stripe. */
void due_note(struct store *st, uint32_t ref);

/* Any page may have expiring hashes; whether there is one. No other thread may call the store. */
void due_note_all(struct store *st);
bool due_has_any(const struct store *st);

#endif
