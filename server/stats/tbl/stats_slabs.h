/* server/stats/tbl/stats_slabs.h: the figures of `stats slabs`, by size class. Names and order are memcached's. No name stands here
 * that `stats items` has, too: exporters put the figures of both together.
 *
 * Rows are those of server/stats/stats.h. Values are expressions over CLASS (struct store_class_stats). What is counted
 * for all classes together only is absent.
 */
STAT(chunk_size,      GAUGE,   "bytes",    class->chunk_size, "size of a chunk")
STAT(chunks_per_page, GAUGE,   "chunks",   class->chunks_per_page, "chunks per page")
STAT(total_pages,     GAUGE,   "pages",    class->pages, "pages assigned to the slab class")
STAT(total_chunks,    GAUGE,   "chunks",   class->pages * class->chunks_per_page, "chunks in the slab class")
STAT(used_chunks,     GAUGE,   "chunks",   class->used_chunks, "chunks in use")
STAT(free_chunks,     GAUGE,   "chunks",   class->free_chunks, "free chunks")
STAT_ABSENT(free_chunks_end,   GAUGE,   "chunks",   "free chunks at the end of the last page")
STAT(get_hits,        COUNTER, "keys",     class->hits, "keys found by read commands")
STAT(cmd_set,         COUNTER, "commands", class->sets, "storage commands")
STAT(delete_hits,     COUNTER, "commands", class->deletes, "deletes of existing keys")
STAT_ABSENT(incr_hits,         COUNTER, "commands", "increments of existing keys")
STAT_ABSENT(decr_hits,         COUNTER, "commands", "decrements of existing keys")
STAT_ABSENT(cas_hits,          COUNTER, "commands", "cas requests that succeeded")
STAT_ABSENT(cas_badval,        COUNTER, "commands", "cas requests rejected because the CAS token did not match")
STAT(touch_hits,      COUNTER, "keys",     class->touches, "touches of existing keys")
STAT(pages_in,        COUNTER, "pages",    class->pages_in, "pages moved into the slab class")
STAT(pages_out,       COUNTER, "pages",    class->pages_out, "pages moved out of the slab class")
