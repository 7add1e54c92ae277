/* server/resp/hll/hll.h: a HyperLogLog in Redis' format. Any thread.
 *
 *	0        4          5        8                            16
 *	| "HYLL" | encoding | unused | cached count, little endian | registers ...
 *
 * The top bit of the cached count says that it is stale. The *dense* encoding has 6 bits for each
 * register, low bits first. The *sparse* one has runs of registers with the same rank:
 *
 *	00nnnnnn            n + 1 zeros
 *	01nnnnnn nnnnnnnn   n + 1 zeros
 *	1rrrrrnn            n + 1 registers with the rank r + 1
 *
 * Clients can write any bytes. A sparse value is *corrupt* unless its runs cover the registers
 * exactly. Like Redis, these functions notice that only in the runs that they read.
 */
#ifndef SERVER_RESP_HLL_HLL_H
#define SERVER_RESP_HLL_HLL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/slice.h"

#define HLL_REGISTERS  16384u
#define HLL_RANK_MAX   63u
#define HLL_HEAD       16u
#define HLL_COUNT_AT   8u
#define HLL_STALE_AT   15u
#define HLL_STALE      0x80u
#define HLL_DENSE_SIZE (HLL_HEAD + HLL_REGISTERS * 6 / 8)
#define HLL_SIZE_MAX   (HLL_HEAD + HLL_REGISTERS * 2) /* a longer value is corrupt */

enum hll_encoding { HLL_DENSE, HLL_SPARSE, HLL_FOREIGN };

/* HEAD has the first bytes of a value of SIZE bytes, up to HLL_HEAD. */
enum hll_encoding hll_encoding_of(const void *head, size_t size);

/* What an element does: it raises one register to at least RANK. */
struct hll_mark {
	uint16_t index;
	uint8_t rank;
};

struct hll_mark hll_mark_of(struct slice element);

/* ---------------------------------------------------------------- counting */

/* Raises each of REGISTERS to its rank in VALUE, which is not foreign. False if VALUE is corrupt. */
bool hll_unite(uint8_t registers[HLL_REGISTERS], struct slice value);

/* Otmar Ertl, "New cardinality estimation algorithms for HyperLogLog sketches", 2017, algorithm 6. */
int64_t hll_estimate(const uint8_t registers[HLL_REGISTERS]);

/* ---------------------------------------------------------------- changing */

/* The one or two bytes of a dense value that hold a register. */
struct hll_span {
	size_t at, len;
};

struct hll_span hll_dense_span(unsigned index);

/* BYTES are the span of MARK's register. Returns whether they have changed. */
bool hll_dense_raise(unsigned char *bytes, struct hll_mark mark);

/* A copy of a value that is not foreign. */
struct hll {
	size_t size;
	struct hll_scan {
		size_t bytes;       /* of runs that hll_raise has passed */
		unsigned at, index; /* a run near its last change: bytes and registers before it */
	} scan;                     /* begin with zeros */
	unsigned char bytes[HLL_SIZE_MAX];
};

enum hll_result { HLL_UNCHANGED, HLL_RAISED, HLL_CORRUPT };

/* Makes H empty and sparse. */
void hll_init(struct hll *h);

/* This may make H dense, and leaves the cached count alone. MARK's rank is at most HLL_RANK_MAX. */
enum hll_result hll_raise(struct hll *h, struct hll_mark mark);

/* False if H is corrupt. */
bool hll_make_dense(struct hll *h);

/* The same, and raises each register to the low 6 bits of its byte in RANKS. */
bool hll_merge_dense(struct hll *h, const uint8_t ranks[HLL_REGISTERS]);

#endif
