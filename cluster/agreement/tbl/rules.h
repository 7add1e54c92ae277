/* cluster/agreement/tbl/rules.h: the rules without which a cluster goes wrong, once. See cluster/agreement/rules.h.
 *
 * AGREEMENT_RULE(symbol, text). As long as all of them hold, no key has two owners, no epoch has two maps, and no
 * older value is answered after a newer one.
 */
AGREEMENT_RULE(FENCE, "a vote that takes a key from a node waits until the node's lease is over")
AGREEMENT_RULE(FENCE_COPY, "the same for the first copy, which answers reads")
AGREEMENT_RULE(FENCE_AGAIN, "a vote that is asked for again is judged again")
AGREEMENT_RULE(STOP, "who has accepted a map grants nothing to those it takes keys from")
AGREEMENT_RULE(STOP_ALL, "who has accepted a map with other voters grants nothing to anybody")
AGREEMENT_RULE(
    BARRED, "a node for which a vote has had to wait gets no lease from that voter any more")
AGREEMENT_RULE(
    SILENT_START, "a voter that starts takes keys from nobody until all older leases are over")
AGREEMENT_RULE(SILENT_CHANGE, "so does one that learns of other voters")
AGREEMENT_RULE(
    NAMED, "a voter answers only what is meant for its id, which is new where its file is lost")
AGREEMENT_RULE(PROMISE, "a voter accepts nothing below the ballot that it has promised")
AGREEMENT_RULE(BOUND, "who asks for votes proposes what the highest ballot accepted")
AGREEMENT_RULE(ASKED, "a lease counts from the question, not from the answer")
AGREEMENT_RULE(
    ALL_NODES, "where most voters are lost, all nodes must agree, not only those that had voters")
AGREEMENT_RULE(OWN_COUNT, "only the voter that has opened a ballot counts its votes")
AGREEMENT_RULE(OLD_COUNT, "and no longer once it has promised a higher one")
AGREEMENT_RULE(LEAVE_LIST,
    "who has voted for what follows a list without voters answers by it for a lease at most")
AGREEMENT_RULE(
    ASK_FIRST, "who starts without a file answers by such a list only where most nodes do")
AGREEMENT_RULE(INCARNATION,
    "a node that has started anew owns nothing before a planned change gives it something")
AGREEMENT_RULE(MARK, "a first copy answers reads only when it has the owner's mark of the epoch")
AGREEMENT_RULE(SUCCESSOR, "a waited write is on the first copy before any other counts")
AGREEMENT_RULE(OLD_WAITS, "who waits for copies of a key that moves is dropped")
AGREEMENT_RULE(LOOK_WAITS, "a node looks at its lease before it answers a waited write")
AGREEMENT_RULE(LOOK_LAST, "a node looks at its lease after the request has come")
AGREEMENT_RULE(SAME_EPOCH, "and finds the epoch in which its turn began")
AGREEMENT_RULE(DRAIN,
    "in a planned change the old owner has released its keys, and the next one has all of them")
AGREEMENT_RULE(DRAIN_COPY, "and so has the next first copy")
AGREEMENT_RULE(SOURCE_LACKS,
    "an item that the primary lacks is deleted on a replica that is ineligible or has missed writes")
AGREEMENT_RULE(SOURCE_FORGOTTEN,
    "the primary takes no missing item that is older than a removal it has forgotten")
AGREEMENT_RULE(
    SOURCE_HEIR, "a replica that has missed writes starts empty when it becomes the primary")
AGREEMENT_RULE(SOURCE_VOID, "versions of another history never beat those of the primary")
AGREEMENT_RULE(LEARNER, "a node stays while its successor has not copied all of its ranges")
AGREEMENT_RULE(LEARNER_RANK, "the same for a later holder, if the successor goes too")
AGREEMENT_RULE(LEARNER_AWAY, "and for a successor that is down, because it may return")
AGREEMENT_RULE(LEARNER_STAYS, "a learner stays one when the topology changes again")
AGREEMENT_RULE(LEARNER_SILENT, "a holder that has not reported in this epoch counts as a learner")
AGREEMENT_RULE(DURABLE_UP, "a holder that is down may have lost its disk")
AGREEMENT_RULE(DURABLE_REPORT, "a stand-in is complete only by its own report")
AGREEMENT_RULE(DURABLE_REFUSED, "so is a regular holder, because it may have refused a write")
AGREEMENT_RULE(DURABLE_PRIMARY, "a new primary is complete")
AGREEMENT_RULE(DURABLE_REGULAR, "a new regular holder is complete")
AGREEMENT_RULE(DURABLE_LAST, "the last complete holder is never voted out")
AGREEMENT_RULE(
    DURABLE_FAILBACK, "a node fails back only while its primaries can send it their last writes")
AGREEMENT_RULE(
    READ_WAIT, "a write is applied after the acknowledgement, or when the earlier leases are over")
AGREEMENT_RULE(READ_NUMBER, "an acknowledgement does not count for later invalidations")
AGREEMENT_RULE(READ_ASKED, "a read lease counts from the request")
AGREEMENT_RULE(READ_DRIFT, "both ends allow for clock drift")
AGREEMENT_RULE(READ_CLOSE, "a read lease ends with its link")
AGREEMENT_RULE(READ_BROKEN, "a broken link is no acknowledgement")
AGREEMENT_RULE(READ_EPOCH, "a session is reset before it is used in another epoch")
AGREEMENT_RULE(READ_WITHIN, "no read lease outlasts the primary's own lease")
AGREEMENT_RULE(READ_GONE, "the keeper reports an exit or a hang only when the read leases are over")
AGREEMENT_RULE(COPY_REFUSE, "no copy is given while its key is being invalidated")
AGREEMENT_RULE(COPY_ORDER, "no lease overtakes an invalidation")
AGREEMENT_RULE(COPY_LATE, "no invalidation overtakes a copy")
AGREEMENT_RULE(COPY_IDLE, "a holder without a lease gets invalidations too")
AGREEMENT_RULE(COPY_DROP, "a holder drops its copies with the link")
AGREEMENT_RULE(COPY_LOOK, "a reader loads the lease before it looks up the copy")
AGREEMENT_RULE(
    COPY_PUBLISH, "a worker checks the node's lease again after it has published a read lease")
AGREEMENT_RULE(COPY_BARRIER, "a flush or a release waits for its barrier")
AGREEMENT_RULE(COPY_BARRED, "nothing is granted during a barrier")
AGREEMENT_RULE(COPY_RELEASED, "nor after a release")
