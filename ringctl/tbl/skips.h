/* ringctl/tbl/skips.h: why a key does not reach the target; see ringctl/skips.h.
 *
 * SKIP(symbol, name, verb, loses, text)
 *
 * name   the key of the count in the JSON output: in "skipped" if that is the verb, else at the top
 * loses  the target lacks data that the source has: the keys are printed, and --strict fails
 */
SKIP(EXISTS,     "exists",      "skipped", false, "already in the target, whose value stays even if it differs")
SKIP(GONE,       "gone",        "skipped", false, "deleted, evicted or expired before it was read")
SKIP(EXPIRED,    "expired",     "skipped", false, "expired before it was stored")
SKIP(CHANGED,    "changed",     "skipped", true,  "changed in the source after it was listed")
SKIP(STALE,      "stale",       "skipped", false, "marked as stale, or reserved for a refill")
SKIP(MISPLACED,  "misplaced",   "skipped", false, "on a server where --source-hash does not place it")
SKIP(TOO_LARGE,  "too_large",   "skipped", true,  "larger than the target's -I; raise it on all nodes")
SKIP(KEY_LENGTH, "key_length",  "skipped", true,  "key is above 250 bytes (186 with white space; 64 KiB from Redis)")
SKIP(TYPE,       "unsupported", "skipped", true,  "Redis type or encoding that the target does not support")
SKIP(DATABASE,   "database",    "skipped", true,  "in a database that the target lacks; raise its --databases, or store all keys in one with --redis-db")
SKIP(NO_DATABASE, "no_database", "skipped", true, "in a database that the target lacks; --redis-db=N exports database N to the target's 0")
SKIP(REFUSED,    "refused",     "skipped", true,  "the target refused to store it")
SKIP(MOVED,      "moved",       "skipped", true,  "moved to another Redis Cluster node; import again")
SKIP(UNREADABLE, "unreadable",  "skipped", true,  "the source refused to return it")
SKIP(NO_MEMORY,  "no_memory",   "skipped", true,  "the target or its pool is full, or the key is too large for its memory")
SKIP(INVALID,    "invalid",     "skipped", true,  "invalid line")
SKIP(NOT_REPLAYED, "not_replayed", "skipped", true, "a command of the AOF could not be applied to it")
SKIP(STRIPPED,   "stripped",    "stripped", true, "imported without state that Ringcache does not have")
SKIP(SHORTENED,  "ttls_shortened", "shortened", true, SHORTENED_TEXT)
SKIP(FLAGS,      "flags_lost",  "stripped", true, "exported without its memcached flags, which only JSON Lines and memcached keep")
SKIP(FIELD_TTLS, "field_ttls_lost", "stripped", true, "exported without the TTLs of its fields; they need --release=redis-7.4 or --release=valkey-9")
SKIP(PENDING,    "pending_lost", "stripped", true, "exported without the pending entries of deleted messages, which only RESTORE or a file can carry")
SKIP(LIBRARY,    "libraries_lost", "left out", true, "library of functions, which needs Redis 7.0 or later")
SKIP(CONFLICT,   "conflicts",   "kept",    true,  "of the keys that the target already had, those whose value differs from the source's")
SKIP(OVERWRITTEN, "overwritten", "overwrote", false, "written again while restore --replace ran")
SKIP(EVICTED,    "evicted",     "evicted", true,  "the target was full; raise its -m and import again")
SKIP(DROPPED,    "dropped",     "evicted", true,  "the data exceeds maxmemory, and the eviction policy allows that")
SKIP(TAKEN_BACK, "taken_back",  "deleted", true,  "the target's copies of keys that changed in the source meanwhile, or could not be checked. "
    "To copy them, stop the source's writers and import again, or use --follow with Redis")
