/* slab/scan_range.h: a store_scan that several threads share, each with other steps (walk.c). */
#ifndef SLAB_SCAN_RANGE_H
#define SLAB_SCAN_RANGE_H

#include "slab/store.h"

/* Visits COUNT steps, from that of FROM on. The ranges of a scan may come in any order. */
void store_scan_range(
    struct store *st, struct store_scan from, uint32_t count, store_visitor *visit, void *context);

#endif
