/* base/tbl/losses.h: the reasons for which a server loses items.
 *
 * LOSS(symbol, name, text): NAME is the label in statistics. TEXT follows "lost 5 items: ".
 */
LOSS(JOURNAL_UNUSED, "journal_unused", "the journal belongs to another server or cluster")
LOSS(JOURNAL_DAMAGED, "journal_damaged", "a part of the journal was damaged or missing")
LOSS(JOURNAL_INCOMPLETE, "journal_incomplete", "the server stopped before the journal had all values")
LOSS(LOAD_NO_ROOM, "load_no_room", "the journal's items did not fit into -m, -I or their pool")
LOSS(MEMORY_FILE, "memory_file", "the memory file could not be loaded")
LOSS(DISCARDED, "discarded", "they may have been stale, and no other node had a current copy")
LOSS(NO_COPY, "no_copy", "the node became the primary of keys without a current copy of them")
LOSS(RESYNC, "resync", "a resync deleted them, because their primary had started without them")
LOSS(COPY_REFUSED, "copy_refused", "copies from other nodes did not fit into -m, -I or their pool")
LOSS(OVERWRITE_REFUSED, "overwrite_refused", "a write that did not fit deleted the previous value")
LOSS(PROMOTE, "promote", "ringctl promote gave up the nodes with their only complete copies")
LOSS(FLASH_FILE, "flash_file", "the flash file did not have their values after a restart")
