/* server/replicate/edits/brief.h: a small record of an edit log, in fewer bytes.
 *
 * The head of a record is longer than the command that has changed a few bytes of a string. This form
 * leaves out the numbers that are 0, and shortens the others:
 *
 *	[mask][numbers][key][value]
 *
 * Bit N of MASK says that number N of enum brief_number (brief.c) is present. The mask and the numbers
 * have 7 bits per byte, lowest first; the top bit says that another byte follows.
 */
#ifndef SERVER_REPLICATE_EDITS_BRIEF_H
#define SERVER_REPLICATE_EDITS_BRIEF_H

#include "server/replicate/record.h"

#define BRIEF_MAX 255u

/* Whether records of KIND have this form. Others are too frequent to be encoded twice. */
static inline bool
brief_suits(uint64_t kind)
{
	return kind == RECORD_PATCH || kind == RECORD_TOUCH;
}

/* Writes RECORD, with its value, and the EPOCH of its write. Returns their size, or 0 if that would
 * exceed BRIEF_MAX. */
size_t brief_write(char to[BRIEF_MAX], const struct record *record, uint64_t epoch);

/* The key and the value of RECORD point into BYTES. False if BYTES are not one valid record. */
bool brief_read(struct slice bytes, struct record *record, uint64_t *epoch);

#endif
