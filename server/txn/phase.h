/* server/txn/phase.h: the states of a coordinator, made from tbl/phases.h. */
#ifndef SERVER_TXN_PHASE_H
#define SERVER_TXN_PHASE_H

#include <stdbool.h>

enum phase {
#define PHASE(symbol, next) PHASE_##symbol,
#include "server/txn/tbl/phases.h"
#undef PHASE
};

static inline const char *
phase_name(enum phase phase)
{
	static const char *const names[] = {
#define PHASE(symbol, next) #symbol,
#include "server/txn/tbl/phases.h"
#undef PHASE
	};

	return names[phase];
}

static inline bool
phase_leads_to(enum phase from, enum phase to)
{
	static const unsigned successors[] = {
#define TO(symbol)          (1u << PHASE_##symbol)
#define PHASE(symbol, next) next,
#include "server/txn/tbl/phases.h"
#undef PHASE
#undef TO
	};

	return (successors[from] & 1u << to) != 0;
}

/* Whether a transaction in PHASE has its parts, and has not planned its first round. */
static inline bool
phase_is_locking(enum phase phase)
{
	return phase == PHASE_DEPUTY || phase == PHASE_LOCK_FIRST || phase == PHASE_LOCK_TRY ||
	    phase == PHASE_LOCK_WAIT || phase == PHASE_CONFIRM;
}

#endif
