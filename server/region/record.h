/* server/region/record.h: one change on its way to another region. doc/dev/formats.md has the format.
 *
 *	 +--------+--------+------+--------+--------+----------+-----+----------+------+
 *	 | kind 1 | form 1 | nk 1 | time 8 | base 8 | author 8 | key | length 4 | body |
 *	 +--------+--------+------+--------+--------+----------+-----+----------+------+
 *
 * Little endian. The bits of FORM say which of BASE, AUTHOR and LENGTH are there. Without them the base is the time,
 * and there is no author and no body.
 */
#ifndef SERVER_REGION_RECORD_H
#define SERVER_REGION_RECORD_H

#include "base/buffer.h"
#include "server/region/rules.h"
#include "slab/flush.h"

#define REGION_BODY_MAX ((size_t)128 << 10) /* larger items travel in parts */

enum region_kind {
	REGION_DELETE = 1,
	REGION_FLUSH, /* KEY is a prefix of clients' keys, and may be empty; BODY is its region_databases, in 8 bytes */

	/* Only with share=values. values/ defines their bodies. */
	REGION_WRITE,
	REGION_TOUCH,
	REGION_COPY,
};

struct region_record {
	enum region_kind kind;
	struct region_stamp stamp;
	struct slice key; /* its name in the store (base/key_name.h) */
	struct slice body;
};

/* Appends RECORD to TO but for the bytes of its body, which the caller writes at the result. NULL if TO has failed. */
char *region_record_begin(struct buffer *to, const struct region_record *record);

void region_record_write(struct buffer *to, const struct region_record *record);

/* Takes the first record off FROM, into which it points. False if there is none that a source would write. */
bool region_record_read(struct slice *from, struct region_record *record);

/* The databases of a flush are a bit for each low one. The bits above those hold a number: 0, one high
 * database, or STORE_HIGH_DATABASES. All low databases together imply all the high ones. */
#define REGION_EVERY_DATABASE UINT16_MAX

/* DATABASE is that of a flush mark, or REGION_EVERY_DATABASE. */
static inline uint32_t
region_databases(unsigned database)
{
	if (database == REGION_EVERY_DATABASE)
		return STORE_ALL_DATABASES;
	return key_db_is_high(database) ? database << KEY_LOW_DATABASES : 1u << database;
}

#endif
