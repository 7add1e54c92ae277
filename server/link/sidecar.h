/* server/link/sidecar.h: the links between a sidecar and a node: their SIDECAR frames, and the users
 * for whom the sidecar may act.
 *
 * A node trusts no permission that a sidecar claims. It looks each name up in its own users, and
 * accepts the name only if the sidecar has proved on this link that it has the same password hash.
 * With --cluster-users, link_shares_user decides instead.
 * The worker that owns the link calls all functions.
 */
#ifndef SERVER_LINK_SIDECAR_H
#define SERVER_LINK_SIDECAR_H

#include "auth/users.h"
#include "base/buffer.h"
#include "server/core/endpoint.h"
#include "server/link/link.h"

/* The flags of a SIDECAR frame. Numbers and counted bytes are those of base/buffer.h. */
enum sidecar_message {
	/* From a sidecar. */
	SIDECAR_USERS, /* for each user, counted: its name, and its proof */
	SIDECAR_AS,    /* the name of the user of the frames that follow */
	SIDECAR_PIECE, /* the first bytes of the next request */

	/* Its requests. The REPLY is in RESP. */
	SIDECAR_RUN,       /* dialect, then a Redis command */
	SIDECAR_FLUSH,     /* by mark, database, delay, slices, then the prefix */
	SIDECAR_SUBSCRIBE, /* feed, kind, whether it subscribes, then counted names */

	/* In both directions. The id is a feed: the messages for one subscriber. */
	SIDECAR_FEED_END,

	/* From a node. */
	SIDECAR_FEED,   /* the feed's next bytes. Each message is counted, and has its kind, its
			 * counted pattern and channel, and its payload */
	SIDECAR_STATUS, /* digest, has_quorum, is_manual, the shared settings, the pools as text */
	SIDECAR_UNCONFIRMED, /* a link that has carried writes of hosted transactions has broken */

	/* From a sidecar, since FRAME_VERSION_0_5. */
	SIDECAR_HIGH_DATABASE, /* a client has named one */
	SIDECAR_COMMAND,       /* of the next survey: dialect, then the original name */

	/* From a sidecar, since FRAME_VERSION_0_6. The id is that of a SIDECAR_STATUS: the sidecar
	 * follows its pause, and has no earlier write under way. */
	SIDECAR_PAUSED,
};

/* If has_quorum is 1 in a SIDECAR_STATUS, these bits are added. Release 0.3.0 ignores them. */
enum sidecar_order { SIDECAR_PAUSES_WRITES = 2, SIDECAR_PAUSES_ALL = 4, SIDECAR_MONITORS = 8 };

/* So are these, by a node with high databases, and then the upper half is its number of databases. */
enum sidecar_databases { SIDECAR_PERMITS_HIGH = 1 << 16, SIDECAR_USES_HIGH = 1 << 17 };

#define SIDECAR_USERS_MAX   256u
#define SIDECAR_LINKS_MAX   4096u /* of one node */
#define SIDECAR_REQUEST_MAX ((size_t)20 << 20)

struct sidecar_status {
	uint64_t epoch, digest; /* of the node's topology */
	uint64_t has_quorum;    /* with enum sidecar_order */
	uint64_t is_manual;     /* the cluster has no automatic failover */
	uint64_t setting_changes;
	uint64_t pools_serial, pools_period;
	uint64_t pauses; /* how many the node has begun; it is the frame's id */
};

/* What the higher modules keep for such a link. Zero at first. */
struct attachment {
	/* server/membership/sidecar */
	struct sidecar_status status; /* the last one sent or received */
	uint32_t secret_drops;        /* of the node when the link began */
	uint64_t dismissed_at;        /* as link_now */
	uint16_t op, db;              /* from SIDECAR_COMMAND, until its survey */

	/* server/resp/admin: values of status.pauses */
	uint64_t pause_noticed;   /* at a sidecar */
	uint64_t pause_confirmed; /* by SIDECAR_PAUSED */

	/* server/users */
	bool follows_users;              /* the sidecar has --cluster-users */
	LIST_ENTRY(attachment) follower; /* on the first link, with FOLLOWS_USERS */
	struct endpoint address;         /* the same */
	uint64_t told_edit, confirmed_edit;

	/* server/resp/sidecar */
	void *feeds; /* tsearch(3) */
	uint64_t last_feed;
	LIST_HEAD(, agent) agents;
	uint32_t agent_count;
	bool is_backed_up; /* an agent has output for which the link had no room */
	const void *users; /* the worker.users that the agents follow */
	struct buffer pieces;
};

struct attachment *link_attachment(struct link *l);

/* Sends SIDECAR_FEED_END, if L is up. */
void link_end_feed(struct link *l, uint64_t feed);

/* ---------------------------------------------------------------- at a node */

/* Returns this node's user for NAME, which is empty for a client that has not logged in. An unknown
 * or unproved name gives a user without permissions. NULL means that all is permitted: L is not from
 * a sidecar, or the node has no users. The result is valid until the handler returns. */
const struct user *link_user(const struct link *l, struct slice name);

/* Whether the sidecar of L gets USER, one of the cluster's users, and so needs no proof of the current
 * hash: --sidecar-users says so, or it has proved an earlier hash on this link while that was valid. */
bool link_shares_user(const struct link *l, const struct user *user);

/* The same, but *USER is a copy from malloc, or NULL. False if memory is out. */
bool link_copy_user(const struct link *l, struct slice name, struct user **user);

/* Whether that user may have a cached copy of the item with the stored name KEY. */
bool link_permits_copy(const struct link *l, struct slice name, struct slice key);

/* Whether one of COMMANDS, as in "keys scan", has a new name here that the sidecar of L has not
 * proved to know. Its clients can then use the original name, and many frames do not show the name. */
bool link_lacks_name(const struct link *l, const char *commands);

/* The name in the last SIDECAR_AS of L. */
struct slice link_actor(const struct link *l);

/* The handlers of SIDECAR_USERS and SIDECAR_AS. */
link_handler link_on_users, link_on_actor;

/* Calls VISIT for each link of W that is up and comes from a sidecar. */
void links_visit_sidecars(struct worker *w, void (*visit)(struct link *l));

/* Whether each sidecar that gets its status from W has confirmed the pause with the number PAUSES.
 * Those before FRAME_VERSION_0_6 cannot, and do not count. */
bool links_have_paused(struct worker *w, uint64_t pauses);

/* Whether the other end of the incoming link L is the first worker of its process. */
bool link_is_first(const struct link *l);

/* ---------------------------------------------------------------- at a sidecar */

/* Sends the proofs for the worker's users, and for its new names of commands. */
void link_prove_users(struct link *l);

/* The next frames on L are for the client of C. Does nothing unless this is a sidecar with users. */
void link_act_for(struct link *l, const struct conn *c);

/* The next survey on L is for the Redis COMMAND of a client with DIALECT. Only a sidecar sends that. */
void link_name_command(struct link *l, const char *command, unsigned dialect);

#endif
