/* server/stats/tbl/stats_pubsub.h: the statistics of `stats pubsub`. Rows are those of
 * server/stats/stats.h. Values are expressions over S (struct push_stats) and EVENTS.
 */
STAT(channels,       GAUGE,   "channels",      s.channels, "channels with a subscriber on any node")
STAT(patterns,       GAUGE,   "patterns",      s.patterns, "patterns with a subscriber on any node")
STAT(shard_channels, GAUGE,   "channels",      s.shard_channels, "shard channels with a subscriber on any node")
STAT(subscriptions,  GAUGE,   "subscriptions", s.subscriptions, "subscriptions on all nodes")
STAT(subscribers,    GAUGE,   "connections",   s.clients, "connections to this node that have a subscription")
STAT(published,      COUNTER, "messages",      s.published, "messages that this node's clients have published")
STAT(notifications,  COUNTER, "messages",      s.notifications, "keyspace notifications about this node's keys")
STAT(delivered,      COUNTER, "messages",      s.delivered, "messages sent to this node's subscribers")
STAT(closed_slow,    COUNTER, "connections",   s.closed_slow, "subscribers disconnected because they read too slowly for --subscriber-buffer")
STAT(closed_missed,  COUNTER, "connections",   s.closed_missed, "subscribers disconnected because they may have missed a message")
STAT_TEXT(notify_keyspace_events, TEXT, "", events.len > 0 ? events : SLICE_LITERAL("off"), "the letters of notify-keyspace-events, or off")
