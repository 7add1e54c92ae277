/* ringctl/tbl/skips.h: why `ringctl import` skips a key. The names are keys of its JSON output.
 *
 * SKIP(symbol, name, text)
 */
SKIP(EXISTS,     "exists",      "already in the target, whose value stays even if it differs")
SKIP(GONE,       "gone",        "deleted, evicted or expired before it was read")
SKIP(EXPIRED,    "expired",     "expired before it was stored")
SKIP(CHANGED,    "changed",     "changed in the source after it was listed")
SKIP(STALE,      "stale",       "marked as stale, or reserved for a refill")
SKIP(MISPLACED,  "misplaced",   "on a server where --source-hash does not place it")
SKIP(TOO_LARGE,  "too_large",   "larger than the target's -I")
SKIP(KEY_LENGTH, "key_length",  "key is above 250 bytes (186 with white space; 64 KiB from Redis)")
SKIP(TYPE,       "unsupported", "Redis type or encoding that the target does not support")
SKIP(MOVED,      "moved",       "moved to another Redis Cluster node; import again")
SKIP(UNREADABLE, "unreadable",  "the source refused to return it")
SKIP(NO_MEMORY,  "no_memory",   "the target or its pool is full, or the key needs more than half of its -m")
SKIP(INVALID,    "invalid",     "invalid line")
