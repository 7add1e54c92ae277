/* server/fanout/impl.h: what the files of this directory share. */
#ifndef SERVER_FANOUT_IMPL_H
#define SERVER_FANOUT_IMPL_H

#include "base/buffer.h"
#include "base/lock.h"
#include "server/core/worker.h"
#include "server/fanout/fanout.h"
#include "server/fanout/wire.h"
#include "server/link/cluster.h"
#include "server/push/push.h"

/* One frame, or the frames of one message, on the way to a peer. */
struct parcel {
	struct pending_call call;
	struct peer *peer;
	TAILQ_ENTRY(parcel) entry; /* in the peer's queue, until it is sent */
	uint64_t since;            /* when it was queued, as link_now */
	uint8_t type, flags;
	bool is_first; /* it was queued before the connection's first announcement was complete */

	/* For other types than PUBLISH, the payload is the body behind the frame's first numbers. */
	struct push_message *message;

	struct fanout_request *request; /* waits for the reply; NULL = none does */
	LIST_ENTRY(parcel) of_request;
};

/* Another node, as one worker sends to it. */
struct peer {
	struct worker *worker;
	uint64_t node_id;
	unsigned index; /* where it last was in the topology */
	LIST_ENTRY(peer) entry;

	TAILQ_HEAD(parcel_queue, parcel) queue;
	size_t queued; /* the weight of the parcels in QUEUE */
	size_t weight; /* of those and of the parcels that await a reply */

	/* About the link's last connection. */
	uint32_t generation; /* 0 = it has ended */
	uint64_t incarnation;
	bool announced;                /* the worker's subscriptions were queued for it */
	struct registry_cursor cursor; /* in them, until then */
	unsigned pieces;               /* parcels with WIRE_MORE */
	uint64_t setting_changes; /* shared_setting_changes when the setting was queued for it */

	/* When the last lost message and the last lost notification were published; 0 = none was. */
	uint64_t lost_message, lost_event;

	/* Since when the peer may not know all new subscriptions, although it thinks so; 0 = it does. */
	uint64_t doubted;

	bool is_known;  /* the registry has all of its subscriptions */
	bool is_wanted; /* for the message at hand */
};

struct fanout_worker {
	LIST_HEAD(, peer) peers;
	LIST_HEAD(, fanout_request) answered;
	struct peer *by_index[TOPOLOGY_NODES_MAX]; /* a cache: check the node's id */
	uint64_t
	    known_version;   /* 1 + cluster.fanout.version of the peers' IS_KNOWN; 0 = outdated */
	struct buffer notes; /* changes that are not queued yet, as wire_append_topic */
	uint64_t began;      /* when the command that makes them began; 0 = there is none */
};

static inline struct fanout_worker *
fanout_of(const struct worker *w)
{
	return w->cluster->fanout;
}

static inline struct fanout_node *
fanout_node_of(const struct worker *w)
{
	return &w->cluster->cluster->fanout;
}

/* ---------------------------------------------------------------- peer.c */

/* Returns W's peer with this id, which is made if necessary. NULL if memory is out. */
struct peer *peer_get(struct worker *w, uint64_t node_id);

/* Makes a peer for each other node of the topology. */
void peers_follow(struct worker *w);

/* Frees P, which has nothing on a link. */
void peer_free(struct peer *p);

/* Whether P is in the topology. A node that joins may have subscribers a moment earlier. */
bool peer_is_listed(struct peer *p);

/* Queues a frame of TYPE with M. If the link is up, REQUEST waits for the reply; it may be NULL. A
 * NULL message stands for one that memory was lacking for. */
void peer_queue(struct peer *p, enum frame_type type, uint8_t flags, struct push_message *m,
    struct fanout_request *request);

/* P will never get a message that was published AT. */
void peer_lose(struct peer *p, uint64_t at, bool event);

/* Brings P up to date after a change of its link, and sends what the link has room for. */
void peer_serve(struct peer *p);

/* ---------------------------------------------------------------- announce.c */

/* Queues what P does not have yet on this connection: subscriptions and the setting. */
void announce_to(struct peer *p);

/* ---------------------------------------------------------------- request.c */

/* REQUEST waits for PARCEL. */
void request_attach(struct fanout_request *request, struct parcel *parcel);

/* The request of PARCEL, if any, waits for it no longer. */
void request_detach(struct parcel *parcel, uint64_t receivers);

/* Ends the requests that have lost their last parcel. That may begin a client's next publish, so the
 * caller must not be walking over peers or parcels. */
void requests_end_answered(struct worker *w);

/* All parcels of REQUEST are attached. It ends with the last of them, or now. */
void request_release(struct fanout_request *request, uint64_t receivers);

/* ---------------------------------------------------------------- publish.c */

/* Queues M for the peers that may want it, and returns its receivers on this node. */
uint64_t publish_everywhere(
    struct worker *w, struct push_message *m, struct fanout_request *request);

extern const struct push_relay publish_relay;

/* ---------------------------------------------------------------- receive.c */

/* Whether the registry has the subscriptions of all workers of this process of a node. */
bool receive_knows(struct fanout_node *node, uint64_t node_id, uint64_t incarnation);

#endif
