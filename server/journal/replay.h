/* server/journal/replay.h: applies the blocks of a log to a store that nobody else uses. The last
 * record of a key wins. */
#ifndef SERVER_JOURNAL_REPLAY_H
#define SERVER_JOURNAL_REPLAY_H

#include "server/journal/impl.h"

struct replay {
	struct journal *journal;
	struct store *store;
	uint32_t now;

	/* Keys that the log has and the store may lack, because of -m or -I. */
	struct key_list drops;

	/* The value whose parts are arriving, if KEY_LEN is above 0. */
	struct store_pending pending;
	char key[STORE_KEY_MAX];
	size_t key_len;
	uint64_t seqno;
	bool versioned;
};

void replay_init(struct replay *r, struct journal *j);
void replay_fini(struct replay *r);

/* False if a record is malformed; the block is then applied in part. */
bool replay_block(struct replay *r, const struct logfile_block *block);

/* Removes all items and the note. False if memory is out. */
bool replay_forget(struct replay *r);

#endif
