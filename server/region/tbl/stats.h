/* server/region/tbl/stats.h: the statistics of `stats regions`.
 *
 * The rows are those of server/stats/stats.h, over the variables of the functions in stats.c.
 */
#if defined(OF_NODE)
STAT_TEXT(region, TEXT, "", slice_of_string(name != NULL ? name : "none"), "name of this region")
STAT(log_bytes, GAUGE, "bytes", log.bytes, "size of the region log")
STAT(log_used_bytes, GAUGE, "bytes", log.used, "part of the region log that holds changes")
STAT(log_changes, COUNTER, "changes", log.changes, "changes of shared pools that this node has logged")
STAT(log_overwritten, COUNTER, "changes", log.overwritten, "changes that newer ones have replaced in the region log")
STAT(log_reach_seconds, GAUGE, "seconds", log.reach / REGION_SECOND, "time for which the region log has all changes")

#elif defined(OF_POOL)
STAT_TEXT(share, TEXT, "", slice_of(text, quota_setting_print(settings, QUOTA_SETTING_SHARE, text)), "deletes or values")
STAT(followers, GAUGE, "connections", load_relaxed(&pool->followers), "connections on which other regions read the pool's changes")
STAT(sent_bytes, COUNTER, "bytes", load_relaxed(&pool->sent_bytes), "bytes sent to followers")

#elif defined(OF_SOURCE)
STAT_TEXT(state, TEXT, "", slice_of_string(state_names[source->state]), "standby, streaming, connecting, down or refused")
STAT_TEXT(error, TEXT, "", slice_of_string(source->error[0] != '\0' ? source->error : "none"), "why the source is down or refused")
STAT_TEXT(lag_ms, GAUGE, "milliseconds", span(text, checkpoint != 0, checkpoint, now),
    "time since the moment up to which all changes of the source are applied, including 0.25 s for the clocks")
STAT(outage_ms, GAUGE, "milliseconds", source->outage_begin != 0 ? monotonic_ms() - source->outage_begin : 0,
    "time for which the source has not been streaming; a flush resets the lag, but not this")
STAT(max_stale_seconds, GAUGE, "seconds", max_stale != QUOTA_STALE_OFF ? max_stale : 0, "the pool's max-stale; 0 = off")
STAT_TEXT(flush_in_ms, GAUGE, "milliseconds", span(text, flush_due != 0 && flush_due != REGION_NEVER, now, flush_due),
    "time until the pool is flushed, if nothing more arrives from the source")
STAT(bytes, COUNTER, "bytes", load_relaxed(&s->bytes), "bytes received from the source")
STAT(changes, COUNTER, "changes", load_relaxed(&s->changes), "changes received from the source")
STAT(conflicts, COUNTER, "changes", load_relaxed(&s->conflicts), "writes of the source that deleted their key, because their order was in doubt")
STAT(gaps, COUNTER, "gaps", load_relaxed(&s->gaps), "times that the source lacked changes which this node needed")
STAT(flushes, COUNTER, "flushes", load_relaxed(&s->flushes), "times that the pool was flushed after a gap, or to keep max-stale")
STAT_TEXT(clock_offset_ms, GAUGE, "milliseconds", signed_ms(text, load_relaxed(&s->clock_offset)),
    "how far the source's clock is ahead, on the node that is furthest off")
STAT(copying, GAUGE, "flag", load_relaxed(&s->is_copying), "1 while missing items are copied from the source")
STAT(copies, COUNTER, "copies", load_relaxed(&s->copies), "completed copies")
STAT(copied_items, COUNTER, "items", load_relaxed(&s->copied_items), "items stored by copies")
#endif
