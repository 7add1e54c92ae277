/* server/forward/marks.h: FLUSH_MARKS frames, by which nodes exchange flush marks (slab/flush.h).
 *
 *	flag    body                      body of the REPLY
 *	ASK     one mark                  [the node's highest version 8]
 *	TELL    one mark                  the same
 *	NEWS    any number of marks       the same; there is no reply to the id 0
 *	SWEEP   [ticket 8][databases 4]   [ticket 8], or 0 if the sweep is done
 *
 * ASK and TELL are the two rounds of flush.c. SWEEP has the node do one slice of a sweep, which
 * begins if the ticket is 0. NEWS reaches the nodes that the rounds have missed: it comes first on
 * every new link, in both directions, and worker 0 passes each new mark on at its next tick.
 *
 * A node that has a mark sends no item of it, and keeps the mark until it has swept. So a mark can
 * go once all peers have acknowledged it, and what they sent before has arrived or was lost with its
 * link. If the table is half full, a node without keys is not waited for. When it returns, the source
 * rule (cluster/agreement/source.h) removes its flushed items like those of any missed delete.
 */
#ifndef SERVER_FORWARD_MARKS_H
#define SERVER_FORWARD_MARKS_H

#include "server/forward/flush_news.h"
#include "slab/flush.h"

/* Flags beside FLUSH_FLAG_ASK and FLUSH_FLAG_TELL. */
enum { MARKS_FLAG_NEWS = 4, MARKS_FLAG_SWEEP = 8 };

/* Each sends one frame as the question ID. False if L takes none. */
bool marks_send(struct link *l, uint8_t flag, uint64_t id, const struct store_flush_mark *mark);
bool marks_send_sweep(struct link *l, uint64_t id, uint64_t ticket, uint32_t databases);

/* Whether L is up and its node knows these frames. */
bool marks_can_send(const struct link *l);

/* flush_so_far for the keys of MARK. LIMIT is as for store_flush_now. */
uint64_t marks_so_far(
    struct worker *w, struct store_flush_mark mark, enum store_origin origin, uint64_t limit);

/* The second round: sets MARK. Returns false if its version is of a topology that this node has yet
 * to adopt, because until then the node's writes get lower versions (store_version_late). */
bool marks_set(struct worker *w, const struct store_flush_mark *mark, enum store_origin origin);

/* Each 20 ms: passes new marks on, and releases those that all peers have. */
void marks_tick(struct worker *w);

/* Frees what W has for that. */
void marks_free(struct worker *w);

#endif
