/* server/resp/hll/hll_loops.h: the loops over all registers, in plain C and with vectors. Any thread. */
#ifndef SERVER_RESP_HLL_HLL_LOOPS_H
#define SERVER_RESP_HLL_HLL_LOOPS_H

#include "server/resp/hll/hll.h"

struct hll_loops {
	/* Raises each of REGISTERS to its rank in DENSE, which is a dense value without its head. */
	void (*unite)(uint8_t registers[HLL_REGISTERS], const unsigned char *dense);

	/* The reverse: raises each register of DENSE to the low 6 bits of its byte in RANKS. */
	void (*raise)(unsigned char *dense, const uint8_t ranks[HLL_REGISTERS]);

	/* Counts the REGISTERS of each rank in WITH_RANK, which is zeroed. */
	void (*tally)(const uint8_t registers[HLL_REGISTERS], unsigned with_rank[HLL_RANK_MAX + 1]);
};

extern const struct hll_loops hll_loops_plain;

/* The fastest form for this CPU: AVX2, NEON or plain. */
const struct hll_loops *hll_loops(void);

#endif
