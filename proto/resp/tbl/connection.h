/* proto/resp/tbl/connection.h: commands about the connection. commands.h explains the columns. */
RESP(AUTH, "auth", CONNECTION, -2, 0, 0, 0,
    CMD_UNAUTHENTICATED | RESP_FAST | RESP_SECRET | RESP_NO_MULTI, NOTHING, OTHER, auth, 0, 0, 0,
    "[username] password", "Authenticates the connection.")
RESP(ECHO, "echo", CONNECTION, 2, 0, 0, 0, CMD_FENCE | RESP_FAST, NOTHING, OTHER, echo, 0, 0, TRAIT_FOR_SCRIPTS,
    "message", "Returns the message.")
RESP(HELLO, "hello", CONNECTION, -1, 0, 0, 0,
    CMD_UNAUTHENTICATED | RESP_FAST | RESP_SECRET | RESP_NO_MULTI, NOTHING, OTHER, hello, 0, 0, 0,
    "[protover [AUTH username password] [SETNAME clientname]]",
    "Selects RESP2 or RESP3, and describes the server.")
RESP(PING, "ping", CONNECTION, -1, 0, 0, 0, CMD_FENCE | RESP_FAST | RESP_SUBSCRIBED, NOTHING, OTHER,
    ping, 0, 0, TRAIT_FOR_SCRIPTS, "[message]", "Returns PONG, or the message.")
RESP(QUIT, "quit", CONNECTION, -1, 0, 0, 0,
    CMD_UNAUTHENTICATED | RESP_FAST | RESP_SUBSCRIBED | RESP_UNQUEUED, NOTHING, OTHER, quit, 0, 0, 0,
    "", "Closes the connection.")
RESP(RESET, "reset", CONNECTION, 1, 0, 0, 0,
    CMD_UNAUTHENTICATED | RESP_FAST | RESP_SUBSCRIBED | RESP_UNQUEUED, NOTHING, OTHER, reset, 0, 0, 0,
    "", "Returns the connection to its initial state, and logs out.")
RESP(SELECT, "select", CONNECTION, 2, 0, 0, 0, RESP_FAST | RESP_NAMES_DB, NOTHING, OTHER, select, 0, 0, TRAIT_FOR_SCRIPTS,
    "index", "Selects a database: by default, one of 0 to 15.")
