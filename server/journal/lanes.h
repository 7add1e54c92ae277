/* server/journal/lanes.h: lets all threads of a load replay the log.
 *
 * Each key belongs to one lane (window.h), and each lane has its own struct replay. The replay *defers*
 * a plain block if only its records matter: no flush is due, the clock stands, and memory is not short.
 * Before anything else happens, it *drains* the deferred blocks: a crew replays their lanes, each in
 * the log's order. So each record meets the same item, clock and flush marks as in a serial load.
 *
 * What is not safe for threads comes after crew_exclude: making room, and noting a lost item.
 *
 * Only the loading thread calls these functions. They all accept a replay without lanes. */
#ifndef SERVER_JOURNAL_LANES_H
#define SERVER_JOURNAL_LANES_H

#include "server/journal/replay.h"

/* Gives R lanes, unless the load is to be serial or memory is out. */
void lanes_start(struct replay *r);

/* Drains, and frees the lanes with their incomplete values. */
void lanes_stop(struct replay *r);

/* As reader_next. It may drain. */
bool lanes_read(
    struct replay *r, struct reader *reader, uint32_t *offset, struct logfile_block *block);

/* BLOCK is the one that was read last, and is from TIME. False if the caller must drain, and replay BLOCK itself. */
bool lanes_defer(struct replay *r, const struct logfile_block *block, uint32_t time);

/* Afterwards the store has the records of all blocks so far, and no other thread uses it. */
void lanes_drain(struct replay *r);

/* The replay for the key with HASH. Call lanes_forget_abandoned after each block that used it. */
struct replay *lanes_choose(struct replay *r, uint64_t hash);

/* Once the saver has begun a value, its previous one will never be complete, in whichever lane. */
void lanes_forget_abandoned(struct replay *r);

/* replay_end_run for each lane. */
void lanes_end_run(struct replay *r);

#endif
