/* slab/stats.h: the private part of stats.c. */
#ifndef SLAB_STATS_H
#define SLAB_STATS_H

#include "slab/state.h"

/* Lets the counters of quota_stats start at 0 for SLOT. The caller holds no class. */
void stats_restart_slot(struct store *st, unsigned slot);

#endif
