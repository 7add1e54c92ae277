/* cluster/agreement/tbl/read_rules.h: the rules without which a cached copy can be stale.
 *
 * AGREEMENT_RULE(symbol, text). See cluster/agreement/rules.h and read_lease.h.
 */
AGREEMENT_RULE(READ_WAIT, "a write is applied after the acknowledgement, or when the earlier leases are over")
AGREEMENT_RULE(READ_NUMBER, "an acknowledgement does not count for later invalidations")
AGREEMENT_RULE(READ_ASKED, "a read lease counts from the request")
AGREEMENT_RULE(READ_DRIFT, "both ends allow for clock drift")
AGREEMENT_RULE(READ_CLOSE, "a read lease ends with its link")
AGREEMENT_RULE(READ_BROKEN, "a broken link is no acknowledgement")
AGREEMENT_RULE(READ_EPOCH, "a session is reset before it is used in another epoch")
AGREEMENT_RULE(READ_WITHIN, "no read lease outlasts the primary's own lease")
AGREEMENT_RULE(READ_GONE, "the keeper reports an exit or a hang only when the read leases are over")
