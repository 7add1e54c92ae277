/* slab/restart.h: loading the items of a memory file (restart.c). Only store_new calls this, before
 * any other thread knows the store.
 */
#ifndef SLAB_RESTART_H
#define SLAB_RESTART_H

#include <stdbool.h>
#include <stddef.h>

struct store;

/* Loads what the last process has saved into an empty store: NULL, or why the store stays empty
 * (static storage). *BROKEN: loading failed half-way, and the store must be made again. */
const char *restart_load(struct store *st, bool *broken);

/* Takes the page size and the choice of size classes from the memory file, unless the limit
 * would hold too few of its pages. So a new limit keeps the layout, as it does at run time. */
void restart_keep_layout(struct store *st);

/* Once the references are chosen: raises pages_max to the pages of the memory file. The store then
 * shrinks to a lower limit as it does at run time. */
void restart_keep_pages(struct store *st);

/* Takes the room for the file that store_save will write, with DICTIONARIES bytes for those.
 * Other threads may be running. False where there is none. */
bool restart_reserve(const struct store *st, size_t dictionaries);

/* Takes the room for pages that were given back to the file system; true without a memory file. */
bool memory_file_fill(const struct store *st);

/* Opens the memory file and makes it SIZE bytes large: its descriptor, which is the caller's, or a
 * negative errno. *IS_NEW says whether nothing was in it. Without ALLOCATES, its holes stay. */
int memory_file_open(const char *path, size_t size, bool allocates, bool *is_new);

#endif
