/* ringctl/load_batch.h: a batch of `restore` commands, as writer.c sends it.
 *
 * A structure is one entry of a batch, with a command for each piece. Only the last reply counts.
 */
#ifndef RINGCTL_LOAD_BATCH_H
#define RINGCTL_LOAD_BATCH_H

#include "base/number.h"
#include "ringctl/buffer.h"
#include "ringctl/writer.h"

#define BATCH_BYTES_MAX  ((size_t)256 << 10)
#define KEY_MAX          250u
#define COMMAND_LINE_MAX (32 + 3 * KEY_MAX + 5 * (2 + NUMBER_U64_MAX_LEN))
#define PIECE_BYTES      ((size_t)8 << 10)

struct load_entry {
	size_t len;        /* bytes of its commands with their values */
	uint32_t leads;    /* commands before the last */
	uint32_t lead_len; /* bytes of each */
	uint32_t point;    /* of its key on the ring */
	bool is_removal;
	bool replaces; /* each of its commands ends with the flag r */
	/* The flag c, C or r, which earlier releases reject: its length, and the bytes that follow it. */
	uint8_t flag_len;
	size_t after_flag;
	struct writer_receipt *receipt; /* may be NULL */
};

struct load_batch {
	struct buffer commands;
	struct buffer entries; /* one struct load_entry for each command */
};

size_t load_batch_count(const struct load_batch *b);
struct load_entry load_batch_entry(const struct load_batch *b, size_t i);
void load_batch_clear(struct load_batch *b);
void load_batch_fini(struct load_batch *b);

/* Copies ENTRY of another batch, whose bytes begin at COMMAND. */
void load_batch_add(struct load_batch *b, const char *command, struct load_entry entry);

void load_batch_add_item(
    struct load_batch *b, const struct writer_item *item, uint32_t point, bool replaces);

/* Adds the deletion of the item with the receipt NUMBER, or with 0, of any item under KEY. */
void load_batch_add_removal(
    struct load_batch *b, struct slice key, uint32_t point, uint64_t number);

/* Overwrites the flags c, C and r with spaces, for a server that rejects them. */
void load_batch_blank_flags(struct load_batch *b);

#endif
