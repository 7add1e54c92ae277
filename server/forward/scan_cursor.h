/* server/forward/scan_cursor.h: the place of a scan (keyspace.h), as the cursor of SCAN.
 *
 * A cursor has to show when it is from another epoch or another hash table. Applications also parse
 * it as an int, so its form is the shortest that suits the cluster:
 *
 *	STANDALONE  [sealed position 31]
 *	SINGLE      [sealed position 28][epoch 3]
 *	SHARDED     [position][node][is local 1][check 15]       as long as the numbers need
 *	OLD         [check 15][node 8][is local 1][position 29]
 *
 * The check is epoch + seal. It detects each of the next 32,767 epochs on one node for certain, and
 * misses one in 32,768 other tables. A *sealed position* has the seal XORed into its first bits, so
 * all bits that the table's size leaves unused are a check. Only the scanned node can unseal it.
 *
 * All functions are pure.
 */
#ifndef SERVER_FORWARD_SCAN_CURSOR_H
#define SERVER_FORWARD_SCAN_CURSOR_H

#include <stdbool.h>
#include <stdint.h>

#define SCAN_SEAL_BITS 15u
#define SCAN_STEPS_MAX (UINT32_C(1) << 26)

struct scan_place {
	uint64_t epoch;
	unsigned node;     /* how many nodes are behind the scan */
	uint32_t position; /* on that node: STEPS + NEXT of a store_scan; 0 = at its beginning */

	/* Of the order of that node's hash table, unless POSITION is 0. If POSITION is still sealed,
	 * this is its width << SCAN_SEAL_BITS, which older releases take for a wrong seal. */
	uint32_t seal;
};

struct scan_form {
	enum {
		SCAN_FORM_OLD, /* that of releases before 0.5.0 */
		SCAN_FORM_STANDALONE,
		SCAN_FORM_SINGLE,
		SCAN_FORM_SHARDED,
	} kind;
	unsigned nodes;   /* in the topology */
	unsigned primary; /* SINGLE: the node that has all keys */
};

/* Returns a number below 2^53, or 0 if PLACE has no cursor. That is so at the beginning, and for at
 * most two other places. */
uint64_t scan_cursor_write(struct scan_form form, const struct scan_place *place, bool is_local);

/* Completes PLACE, which has the present epoch. False if CURSOR cannot be of that epoch and FORM. */
bool scan_cursor_read(
    struct scan_form form, uint64_t cursor, struct scan_place *place, bool *is_local);

/* Seals or unseals a POSITION of WIDTH bits. */
static inline uint32_t
scan_cursor_seal(uint32_t position, uint32_t seal, unsigned width)
{
	return position ^ (uint32_t)((uint64_t)seal << width >> SCAN_SEAL_BITS);
}

#endif
