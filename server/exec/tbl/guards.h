/* server/exec/tbl/guards.h: every state that closes a fast path. See doc/dev/paths.md.
 *
 * GUARD(condition, open)         about the connection c, its worker w, or settings
 * WATCH_GUARD(bits, open)        about server.watched. All of these rows together cost one test
 * REDIS_GUARD(condition, open)   about c or its session s, at the node of a Redis client
 *
 * While its condition holds, a guard closes all fast paths but those in OPEN. Give a new row
 * FAST_NONE. Leave a path open only with the reason why its result stays the same.
 *
 * The includer defines the three macros, and this file undefines them.
 */

/* The user may not read and write all keys. A convoy authorizes each command. */
GUARD(!c->authenticated, FAST_CONVOYS)

/* A peer's request must queue behind an earlier one. Peers send no convoys. */
GUARD(w->awaits.bars_all, FAST_CONVOYS)

/* -vv logs each request. */
GUARD(load_relaxed(&settings->verbosity) > 1, FAST_NONE)

/* `stats detail` and `watch` are fed by the executors, which the commands of a script reach. */
GUARD(load_relaxed(&settings->detail_enabled), FAST_CONVOYS)
WATCH_GUARD(1u << WATCH_FETCHERS | 1u << WATCH_MUTATIONS, FAST_CONVOYS)

/* A convoy audits each command. */
WATCH_GUARD(WATCHED_BY_AUDIT, FAST_CONVOYS)

/* A write convoy logs each command. */
WATCH_GUARD(WATCHED_BY_MONITOR, FAST_WRITE_CONVOY)
WATCH_GUARD(WATCHED_BY_PAUSE, FAST_NONE)

/* Only Redis reads notify a miss, and transactions and scripts use their executors. */
GUARD(notify_flags(w->server) & NOTIFY_CLASS_MISS, FAST_MEMCACHED | FAST_RESP_SETS | FAST_EXECUTED)

/* A write may be refused, or its reply held. The open paths that write ask the gate themselves. */
GUARD(!gate_is_open(w), FAST_READS | FAST_SETS | FAST_RESP_GETS | FAST_RESP_MGET | FAST_EXECUTED)

/* A wait has reported a lost write, and batch.c must see the client's next write. A standalone
 * server never sets the flag. */
GUARD(c->reported, FAST_READS | FAST_SETS | FAST_RESP_GETS | FAST_RESP_MGET)

/* With an item source, fetch_ahead.c fetches for single keys, and a plan for its scripts. */
GUARD(w->server->source != NULL, FAST_MEMCACHED | FAST_RESP_GETS | FAST_RESP_SETS | FAST_CONVOYS)

/* MULTI or WATCH. A short transaction can continue a bare MULTI; a queued script joins no convoy. */
REDIS_GUARD(s->multi != NULL, FAST_EXECUTED)

/* CLIENT REPLY, and CLIENT TRACKING. A tracked read joins no write convoy. */
REDIS_GUARD(s->mutes != 0, FAST_NONE)
REDIS_GUARD(s->tracker != NULL, FAST_WRITE_CONVOY)

/* The executors respect CLIENT NO-TOUCH. */
REDIS_GUARD(resp_is_no_touch(c), FAST_EXECUTED)

/* A subscriber, a client of the sentinel port, or a client that has been redirected. */
REDIS_GUARD(unlikely(s->special != 0) && !is_plain_cluster_client(c), FAST_NONE)

/* A member may be too old for Redis commands. GETs need only the first row, and the second one
 * covers transactions. The first command of a convoy has asked for all. */
REDIS_GUARD(unlikely(!compat_is_settled(c->worker->server)) && !resp_unmarked_may_read(c->worker),
    FAST_EXECUTED)
REDIS_GUARD(!compat_is_settled(c->worker->server), FAST_RESP_GETS | FAST_CONVOYS)

/* A peer sends its transactions in frames of their own. */
REDIS_GUARD(c->inner, FAST_RESP_PLAIN | FAST_CONVOYS)

/* CLIENT KILL has shut the socket down, so the open paths only finish what was sent before. */
REDIS_GUARD(load_relaxed(&s->killed), FAST_RESP_PLAIN | FAST_CONVOYS)

#undef GUARD
#undef WATCH_GUARD
#undef REDIS_GUARD
