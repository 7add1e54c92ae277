/* cluster/agreement/job.h: a job: a change of the list of nodes in several steps, of which clients notice none.
 *
 *	new nodes        are listed, and own nothing until they have their items
 *	nodes that go    own nothing first, a few at a time, while others get copies in their place; then they go
 *	other shares     (weight, zone or address) the same; then the node has its new share, gets its items, and owns keys again
 *	a switch         (topology.h) nodes without items own nothing at first, so every range keeps its holders
 *	pins             (pins.h) the range gets its next holder beside the present ones, and then changes its primary
 *
 * The map has the goal, the list that the job ends with (map.h), so any voter goes on with it: whoever has asked for it may leave. A
 * step follows when all nodes have what the one before has given them. A list that somebody else makes meanwhile changes the
 * goal, too.
 */
#ifndef CLUSTER_AGREEMENT_JOB_H
#define CLUSTER_AGREEMENT_JOB_H

#include "cluster/agreement/map.h"

enum job_step {
	JOB_WAITS, /* for nodes that get their items, or for some that are away */
	JOB_GOES_ON,
	JOB_ENDS, /* the list is the goal */
};

/* Finds what follows MAP, whose job runs, when all nodes have what MAP gives them. Unless it is to wait, *NEXT becomes the next list, and
 * FORM, which is that of MAP, has its incarnations and job. With NEXT = NULL it only tells. *NEXT = NULL: memory is out. */
enum job_step job_next(const struct map *map, struct topology **next, struct map *form);

/* The same for a cluster without voters, whose topology NOW is all that is known of the job. Its
 * nodes must have what NOW gives them. MOVING has the nodes, by index in GOAL, that get their keys
 * if they are ineligible; other nodes stay drained. *NEXT is set for JOB_GOES_ON only. JOB_WAITS
 * means that no step keeps all items. NOW and GOAL are not changed. */
enum job_step job_next_unvoted(struct topology *now, struct topology *goal,
    const struct map_set *moving, struct topology **next);

/* Ends the job of MAP where it is: nodes that have not got their items go, and those that were to go own their keys again. The rest is as
 * with job_next. */
void job_cancel(const struct map *map, struct topology **next, struct map *form);

/* Returns GOAL with what the list TO changes of NOW, as a list without marks. NULL where memory is out. */
struct topology *job_merge(
    const struct topology *goal, const struct topology *now, const struct topology *to);

/* Whether the next steps from T to GOAL may move the keys of another node to NODE. Nodes are added first. */
bool job_burdens(const struct topology *t, const struct topology *goal, uint64_t node);

/* Whether the job of MAP has a switch ahead. */
bool job_will_switch(const struct map *map);

/* Whether T has all nodes of GOAL, and no others, with their shares, and needs no switch. */
bool job_is_reached(const struct topology *t, const struct topology *goal);

#endif
