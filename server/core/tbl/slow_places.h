/* server/core/tbl/slow_places.h: where the time of a slow request goes: once.
 *
 * SLOW_PLACE(symbol, name, text): NAME is the figure of `stats slow`, in microseconds.
 */
SLOW_PLACE(WORK, execute_us, "time spent executing on this node")
SLOW_PLACE(OTHERS, others_us, "time spent queued behind other requests")
SLOW_PLACE(NODE, node_us, "time spent waiting for another node")
SLOW_PLACE(COPIES, copies_us, "time spent waiting for replicas")
SLOW_PLACE(MEMORY, memory_us, "time spent waiting for memory for a large value")
SLOW_PLACE(CLIENT, client_us, "time spent waiting for the client to send or read data")
