/* proto/tbl/rest_commands.h: the commands of the REST API (proto/rest.h). commands.h explains the
 * columns. Logs and statistics show each as the equivalent meta command. Nodes send
 * each other the position of a row, so a new one goes last.
 */
COMMAND(REST_GET, REST, "mg", "", rest, meta_get,
    CMD_READ | CMD_KEY, READ, GET_HIT, "GET and HEAD")
COMMAND(REST_PUT, REST, "ms", "", rest, meta_set,
    CMD_WRITE | CMD_KEY | CMD_VALUE | CMD_SET, WRITE, SET, "PUT")
COMMAND(REST_DELETE, REST, "md", "", rest, meta_delete,
    CMD_WRITE | CMD_KEY, WRITE, DELETE, "DELETE")
COMMAND(REST_EXISTS, REST, "me", "", rest, rest_exists,
    CMD_READ | CMD_KEY, WRITE, OTHER, "DELETE with If-None-Match: *, which deletes nothing")
COMMAND(REST_FLUSH_PREFIX, REST, "flush_prefix", "", rest, rest_flush_prefix,
    CMD_WRITE, FLUSH, OTHER, "DELETE of a prefix")
