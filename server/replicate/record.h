/* server/replicate/record.h: one change of one key, as bytes of a DATA frame.
 *
 *	 0        4    5    6    7    8        16       24       32       40      44      48      52   56
 *	 +--------+----+----+----+----+--------+--------+--------+--------+-------+-------+-------+----+-----+-------+
 *	 | length |kind| nk |mark|warm| seqno  | stamp  |version | expiry | flags | size  |offset |sent| key | value |
 *	 +--------+----+----+----+----+--------+--------+--------+--------+-------+-------+-------+----+-----+-------+
 *
 * Little endian. LENGTH is of the whole record, NK of the key, SIZE of the whole value. A
 * value that is longer than a frame comes in pieces: records in a row that differ in
 * OFFSET and VALUE alone. Bit 4 of MARK is IN_MS; release 0.2.0 refuses such a record.
 */
#ifndef SERVER_REPLICATE_RECORD_H
#define SERVER_REPLICATE_RECORD_H

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"

#define RECORD_HEAD 56u

/* In the FLAGS of a RECORD_EVICT. Release 0.2.0 sends 0 and ignores them. */
#define EVICTED_BY_REPLICA 1u

enum record_kind { RECORD_SET = 1, RECORD_DELETE, RECORD_TOUCH, RECORD_EVICT };

struct record {
	enum record_kind kind;
	uint8_t marks; /* STORE_STALE, STORE_WON, STORE_TAGGED */
	uint8_t
	    warmth; /* in a resync: see store_entry_warmth. Release 0.2.0 sends 0 and ignores it */
	struct slice key;
	uint64_t seqno;   /* of the item; RECORD_DELETE: of the last item that is deleted */
	uint64_t stamp;   /* of two records with one SEQNO, the later one has the higher stamp */
	uint64_t version; /* what clients see, where a client chose it; 0 = SEQNO */
	int64_t expiry;   /* seconds of the sender's wall clock; 0 = never */
	bool in_ms;       /* EXPIRY is in milliseconds, and SENT is set; see wall_clock.h */
	uint32_t sent;    /* the low bits of that clock when the record was written */
	uint32_t flags;
	uint32_t size;   /* bytes of the whole value */
	uint32_t offset; /* where in the whole value VALUE begins */
	struct slice value;
};

/* Writes RECORD at TO but for the bytes of its value, which the caller writes at the address
 * returned: of VALUE only the length counts. TO has space for RECORD_HEAD bytes and the key. */
char *record_write(char *to, const struct record *record);

/* Takes the first record off FROM; its key and value point into FROM. False where there is none
 * that record_write would have written. */
bool record_read(struct slice *from, struct record *record);

#endif
