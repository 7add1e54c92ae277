/* cluster/tbl/refusals.h: why a link is refused, once. The numbers are on the wire.
 *
 * REFUSAL(symbol, text): what the log says of the other side, behind "peer ...: ".
 */
REFUSAL(NONE,       "accepted")
REFUSAL(NOT_A_NODE, "does not speak the Ringcache peer protocol")
REFUSAL(SECRET,     "has a different secret (--secret)")
REFUSAL(PROTOCOL,   "uses an incompatible peer protocol version")
REFUSAL(CLUSTER,    "belongs to a different cluster (--cluster-id)")
REFUSAL(RING,       "has a different ring (--profile, --placement, --ring, --ring-points, --hash-tags, --replicas or --peers)")
REFUSAL(NODE,       "is not the node that the topology lists at this address")
REFUSAL(SELF,       "claims this node's own identity")
REFUSAL(BUSY,       "has reached its limit of peer connections")
REFUSAL(BYTES,      "sent an invalid handshake")
REFUSAL(MEMORY,     "could not complete the handshake: out of memory")
REFUSAL(TOO_OLD,    "runs a release before 0.3.0, which does not support sidecars")
REFUSAL(NO_USERS,   "authenticates with -Y or -S, but sidecars require --users")
REFUSAL(IDENTITY,   "has the data directory of a cluster with another identity")
