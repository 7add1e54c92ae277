/* proto/tbl/binary_commands.h: the commands of memcached's binary protocol. commands.h explains the
 * columns. Each opcode in opcodes.h, quiet and key-returning ones included, maps to one of these rows.
 */
COMMAND(BIN_GET, BINARY, "GET", "key", key, binary_get,
    CMD_READ | CMD_KEY, READ, GET_HIT, "GET GETQ GETK GETKQ")
COMMAND(BIN_GAT, BINARY, "GAT", "extras 4, key", key, binary_touch,
    CMD_READ | CMD_WRITE | CMD_KEY, READ_WRITE, TOUCH, "GAT GATQ GATK GATKQ")
COMMAND(BIN_TOUCH, BINARY, "TOUCH", "extras 4, key", key, binary_touch,
    CMD_WRITE | CMD_KEY, WRITE, TOUCH, "TOUCH")
COMMAND(BIN_SET, BINARY, "SET", "extras 8, key, value", key_value, store,
    CMD_WRITE | CMD_KEY | CMD_VALUE | CMD_SET, WRITE, SET, "SET SETQ")
COMMAND(BIN_ADD, BINARY, "ADD", "extras 8, key, value", key_value, store,
    CMD_WRITE | CMD_KEY | CMD_VALUE, WRITE, SET, "ADD ADDQ")
COMMAND(BIN_REPLACE, BINARY, "REPLACE", "extras 8, key, value", key_value, store,
    CMD_WRITE | CMD_KEY | CMD_VALUE, WRITE, SET, "REPLACE REPLACEQ")
COMMAND(BIN_APPEND, BINARY, "APPEND", "key, value", key_value, store,
    CMD_WRITE | CMD_KEY | CMD_VALUE, WRITE, SET, "APPEND APPENDQ")
COMMAND(BIN_PREPEND, BINARY, "PREPEND", "key, value", key_value, store,
    CMD_WRITE | CMD_KEY | CMD_VALUE, WRITE, SET, "PREPEND PREPENDQ")
COMMAND(BIN_DELETE, BINARY, "DELETE", "key", key, binary_delete,
    CMD_WRITE | CMD_KEY, WRITE, DELETE, "DELETE DELETEQ")
COMMAND(BIN_INCREMENT, BINARY, "INCREMENT", "extras 20, key", key, binary_arithmetic,
    CMD_WRITE | CMD_KEY, WRITE, COUNT, "INCREMENT INCREMENTQ")
COMMAND(BIN_DECREMENT, BINARY, "DECREMENT", "extras 20, key", key, binary_arithmetic,
    CMD_WRITE | CMD_KEY, WRITE, COUNT, "DECREMENT DECREMENTQ")
COMMAND(BIN_FLUSH, BINARY, "FLUSH", "[extras 4]", delay, binary_flush,
    CMD_WRITE | CMD_ADMIN, FLUSH, OTHER, "FLUSH FLUSHQ")
COMMAND(BIN_QUIT, BINARY, "QUIT", "", bare, binary_quit,
    CMD_UNAUTHENTICATED, NOTHING, OTHER, "QUIT QUITQ")
COMMAND(BIN_NOOP, BINARY, "NOOP", "", bare, binary_noop,
    CMD_FENCE, NOTHING, OTHER, "NOOP")
COMMAND(BIN_VERSION, BINARY, "VERSION", "", bare, binary_version,
    CMD_UNAUTHENTICATED, NOTHING, OTHER, "VERSION")
COMMAND(BIN_STAT, BINARY, "STAT", "[key]", group, binary_stat,
    CMD_STATS, BY_GROUP, OTHER, "STAT")
COMMAND(BIN_SASL_LIST, BINARY, "SASL_LIST_MECHS", "", mechanisms, sasl_mechanisms,
    CMD_UNAUTHENTICATED, NOTHING, OTHER, "SASL_LIST_MECHS")
COMMAND(BIN_SASL_AUTH, BINARY, "SASL_AUTH", "key, value", credentials, sasl_auth,
    CMD_UNAUTHENTICATED, NOTHING, OTHER, "SASL_AUTH: key is the mechanism")
COMMAND(BIN_SASL_STEP, BINARY, "SASL_STEP", "key, value", credentials, sasl_step,
    CMD_UNAUTHENTICATED, NOTHING, OTHER, "SASL_STEP: key is the mechanism")
