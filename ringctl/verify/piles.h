/* ringctl/verify/piles.h: heaps of records, each with a small buffer, in one unlinked file in $TMPDIR.
 *
 * The file is made when the first buffer is full. Any thread may add; one thread takes, while no
 * other adds. An error of the file ends the program.
 */
#ifndef RINGCTL_VERIFY_PILES_H
#define RINGCTL_VERIFY_PILES_H

#include "base/buffer.h"

struct piles;

/* Makes COUNT piles, whose buffers take about BLOCK_BYTES each. */
struct piles *piles_new(unsigned count, size_t block_bytes);
void piles_free(struct piles **p);

/* Adds a record, which consists of COUNT PARTS, to PILE. */
void piles_add(struct piles *p, unsigned pile, const struct slice *parts, size_t count);

/* Moves a block of whole records from PILE to the end of TO. Returns false if PILE is empty. */
bool piles_take(struct piles *p, unsigned pile, struct buffer *to);

#endif
