/* proto/resp/tbl/pubsub.h: pub/sub. commands.h explains the columns. */
RESP(PSUBSCRIBE, "psubscribe", PUBSUB, -2, 1, -1, 1, RESP_CHANNELS | RESP_SUBSCRIBED | RESP_NO_MULTI, READ, OTHER, psubscribe,
    0, 0, 0,
    "pattern [pattern ...]", "Receives the messages of all channels that match a pattern.")
RESP(PUBLISH, "publish", PUBSUB, 3, 1, 1, 1, RESP_CHANNELS | RESP_FAST, WRITE, OTHER, publish, 0, 0, 0,
    "channel message", "Sends a message to a channel's subscribers on all nodes.")
RESP(PUBSUB, "pubsub", PUBSUB, -2, 0, 0, 0, RESP_CONTAINER, NOTHING, OTHER, container, 0, 0, 0,
    "", "Shows the subscriptions of all nodes.")
RESP(PUBSUB_CHANNELS, "pubsub|channels", PUBSUB, -2, 0, 0, 0, 0, READ, OTHER, pubsub_channels, 0, 0, 0,
    "[pattern]", "Lists the channels that have subscribers.")
RESP(PUBSUB_HELP, "pubsub|help", PUBSUB, 2, 0, 0, 0, 0, NOTHING, OTHER, help, 0, 0, 0,
    "", "Lists the subcommands.")
RESP(PUBSUB_NUMPAT, "pubsub|numpat", PUBSUB, 2, 0, 0, 0, 0, READ, OTHER, pubsub_numpat, 0, 0, 0,
    "", "Counts the patterns that have subscribers.")
RESP(PUBSUB_NUMSUB, "pubsub|numsub", PUBSUB, -2, 0, 0, 0, 0, READ, OTHER, pubsub_numsub, 0, 0, 0,
    "[channel ...]", "Counts the subscribers of channels.")
RESP(PUBSUB_SHARDCHANNELS, "pubsub|shardchannels", PUBSUB, -2, 0, 0, 0, 0, READ, OTHER, pubsub_shardchannels, 0, 0, 0,
    "[pattern]", "Lists the shard channels that have subscribers.")
RESP(PUBSUB_SHARDNUMSUB, "pubsub|shardnumsub", PUBSUB, -2, 0, 0, 0, 0, READ, OTHER, pubsub_shardnumsub, 0, 0, 0,
    "[shardchannel ...]", "Counts the subscribers of shard channels.")
RESP(PUNSUBSCRIBE, "punsubscribe", PUBSUB, -1, 0, 0, 0, RESP_SUBSCRIBED, NOTHING, OTHER, punsubscribe, 0, 0, 0,
    "[pattern ...]", "Ends the subscriptions to these patterns, or to all.")
RESP(SPUBLISH, "spublish", PUBSUB, 3, 1, 1, 1, RESP_CHANNELS | RESP_FAST, WRITE, OTHER, spublish, 0, 0, 0,
    "shardchannel message", "Sends a message to a shard channel's subscribers on all nodes.")
RESP(SSUBSCRIBE, "ssubscribe", PUBSUB, -2, 1, -1, 1, RESP_CHANNELS | RESP_SUBSCRIBED | RESP_NO_MULTI, READ, OTHER, ssubscribe,
    0, 0, 0,
    "shardchannel [shardchannel ...]", "Receives the messages of shard channels.")
RESP(SUBSCRIBE, "subscribe", PUBSUB, -2, 1, -1, 1, RESP_CHANNELS | RESP_SUBSCRIBED | RESP_NO_MULTI, READ, OTHER, subscribe,
    0, 0, 0,
    "channel [channel ...]", "Receives the messages of channels.")
RESP(SUNSUBSCRIBE, "sunsubscribe", PUBSUB, -1, 0, 0, 0, RESP_SUBSCRIBED, NOTHING, OTHER, sunsubscribe, 0, 0, 0,
    "[shardchannel ...]", "Ends the subscriptions to these shard channels, or to all.")
RESP(UNSUBSCRIBE, "unsubscribe", PUBSUB, -1, 0, 0, 0, RESP_SUBSCRIBED, NOTHING, OTHER, unsubscribe, 0, 0, 0,
    "[channel ...]", "Ends the subscriptions to these channels, or to all.")
