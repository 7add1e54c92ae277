/* ringctl/tbl/statuses.h: the statuses with which ringctl ends, once: the manual page follows from it.
 *
 * STATUS(symbol, text). Scripts rely on the numbers, so a new row goes to the end. Where several of those from DOWN on hold, the
 * lowest is given.
 */
STATUS(OK,          "Success. For status --check and wait: all nodes are up, have the same topology and have caught up.")
STATUS(REFUSED,     "The key was not found, a node rejected the request, or the work is incomplete: a file is damaged or cannot be written, keys were refused or differ, or a change timed out.")
STATUS(USAGE,       "Usage error: an invalid option, argument, node list or secret.")
STATUS(NO_SERVER,   "The server in --server, or the other server of an import, export or verify, is unreachable or not responding.")
STATUS(DOWN,        "status --check and wait: a node is down, or other nodes cannot reach it.")
STATUS(LISTS,       "status --check and wait: nodes have different topologies.")
STATUS(CATCHING_UP, "status --check and wait: a node is catching up and does not have all of its items yet.")
STATUS(NOT_ASKED,   "status --check and wait: a node is up but does not respond to ringctl.")
STATUS(NOT_READY,   "status --check, wait and ready: a node is up but reports a fault, such as no quorum or a failed state directory. For status --check, also if a pool lags a followed region by half of its max-stale.")
STATUS(FAILING,     "status --check --writes: writes are refused or paused, for example because memory or a pool is full.")
