/* server/resp/bits/bit_loops.h: the loops over whole bytes of a bitmap, in plain C and with vectors.
 * Any thread. */
#ifndef SERVER_RESP_BITS_BIT_LOOPS_H
#define SERVER_RESP_BITS_BIT_LOOPS_H

#include <stddef.h>
#include <stdint.h>

enum logic { LOGIC_AND, LOGIC_OR, LOGIC_XOR, LOGIC_NOT, LOGICS };

struct bit_loops {
	/* The number of bits that are 1. */
	uint64_t (*count)(const char *bytes, size_t n);

	/* How many of the first bytes equal BYTE. */
	size_t (*span)(const char *bytes, size_t n, uint8_t byte);

	/* Combines FROM into TO, which do not overlap. LOGIC_NOT stores the complement of FROM. */
	void (*combine)(enum logic logic, char *to, const char *from, size_t n);
};

extern const struct bit_loops bit_loops_plain;

/* The fastest form for this CPU: AVX2, NEON or plain. */
const struct bit_loops *bit_loops(void);

#endif
