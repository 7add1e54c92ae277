/* server/txn/tbl/phases.h: the states of a coordinator, and the transitions that txn_enter allows.
 *
 * PHASE(symbol, next). README.md has the diagram.
 *
 * A peer can answer with any verdict, and must not fail an assertion. So each phase that waits for
 * verdicts has all of TO_EXITS: it starts again now or at the next tick, or ends.
 */
#define TO_EXITS (TO(ROUTE) | TO(PAUSED) | TO(OVER))

/* It gets its keys and options. */
PHASE(NEW,        TO(ROUTE))

/* An attempt begins: it divides its keys into parts. */
PHASE(ROUTE,      TO(DEPUTY) | TO(LOCK_FIRST) | TO(LOCK_TRY) | TO(LOCK_WAIT) | TO(RUN) |
                  TO(PAUSED) | TO(OVER))

/* It has no parts, and starts again at the next tick. */
PHASE(PAUSED,     TO(ROUTE) | TO(OVER))

/* It has one part and no locks, and waits until its deputy has the guard. */
PHASE(DEPUTY,     TO(LOCK_WAIT) | TO(PAUSED) | TO(OVER))

/* It waits for the locks of one part, and has not asked the other parts. */
PHASE(LOCK_FIRST, TO(LOCK_FIRST) | TO(LOCK_TRY) | TO(LOCK_WAIT) | TO_EXITS)

/* It has asked for locks without ASK_WAIT, so BUSY is not a failure. */
PHASE(LOCK_TRY,   TO(LOCK_FIRST) | TO(LOCK_WAIT) | TO(CONFIRM) | TO(RUN) | TO_EXITS)

/* It waits for the locks of the next part; a wide transaction waits for all parts. */
PHASE(LOCK_WAIT,  TO(LOCK_FIRST) | TO(LOCK_WAIT) | TO(CONFIRM) | TO(RUN) | TO_EXITS)

/* The locks took long, so it has asked all parts whether they still hold them. */
PHASE(CONFIRM,    TO(RUN) | TO_EXITS)

/* It plans a round, or waits for a round after which the locks stay. */
PHASE(RUN,        TO(RUN) | TO(GROW) | TO(GROW_LATER) | TO(RESTART) | TO(FILL) | TO(LAST_ROUND) |
                  TO_EXITS)

/* Between two rounds, it locks further keys. */
PHASE(GROW,       TO(GROW) | TO(GROW_LATER) | TO(RUN) | TO_EXITS)

/* It has written, and no node can lock a further key. It keeps its locks until the next tick. */
PHASE(GROW_LATER, TO(GROW) | TO(OVER))

/* The planner has called txn_start_again, and has yet to return. */
PHASE(RESTART,    TO(ROUTE) | TO(OVER))

/* It copies a long step into its message for another node, a slice in each turn. */
PHASE(FILL,       TO(LAST_ROUND) | TO(OVER))

/* It waits for the round that unlocks. */
PHASE(LAST_ROUND, TO_EXITS)

/* It has a result, and no locks. */
PHASE(OVER,       0)

#undef TO_EXITS
