/* cluster/agreement/tbl/vote_messages.h: what a voter is asked and answers, once. The numbers are on the wire: new ones go to the
 * end.
 *
 * VOTE_MESSAGE(symbol, text)
 */
VOTE_MESSAGE(LEASE, "a node asks whether it may go on answering for its keys")
VOTE_MESSAGE(PREPARE, "asks for the promise to accept nothing below a ballot")
VOTE_MESSAGE(ACCEPT, "asks for the vote for a map")
VOTE_MESSAGE(RELEASE, "a node answers no more, in this epoch, for what a map takes from it")
VOTE_MESSAGE(GONE, "no thread of a node's process is left: its keeper says so")
VOTE_MESSAGE(MAP, "a decided map; also the answer to who goes by an older one")
VOTE_MESSAGE(GRANTED, "the answer to LEASE: yes")
VOTE_MESSAGE(PROMISED, "the answer to PREPARE: yes, and what was accepted before")
VOTE_MESSAGE(ACCEPTED, "the answer to ACCEPT: yes")
VOTE_MESSAGE(NOTED, "the answer to RELEASE, GONE and MAP")
VOTE_MESSAGE(REFUSED, "no, with the ballot that is promised")
VOTE_MESSAGE(BEHIND, "the voter lacks the asker's map: it wants that, then the question again")
VOTE_MESSAGE(READY, "a node has all items of its keys, and asks for them")
VOTE_MESSAGE(WITNESS, "a node holds no items, and votes")
VOTE_MESSAGE(WISH, "asks for a map, which an operator or a node has made, as the next one")
VOTE_MESSAGE(PLAN, "a map that is to be decided: the nodes from which it takes keys release them")
VOTE_MESSAGE(LEAVING, "a node's process is about to end, and asks others to own its keys")
VOTE_MESSAGE(WHOLE, "a node has all that the newest map gives it")
