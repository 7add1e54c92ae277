/* server/journal/announce.c: see announce.h. */
#include "server/journal/announce.h"

#include <xxhash.h>

#include "server/journal/impl.h"
#include "slab/flush.h"

void
journal_announce_flush(struct journal *j)
{
	struct logfile_record r = {.kind = LOGFILE_FLUSH, .flags = ANNOUNCES_FLUSH};

	if (j == NULL)
		return;
	r.version = store_flushed(j->store);
	r.seqno = store_seqno(j->store);
	journal_append(j, &r);
}

void
journal_announce_mark(struct journal *j, unsigned database, struct slice prefix)
{
	struct logfile_record r = {.kind = LOGFILE_FLUSH, .flags = ANNOUNCES_MARK};

	if (j == NULL)
		return;
	r.version = announce_hash_of(database, prefix);
	journal_append(j, &r);
}

void
journal_announce_end(struct journal *j, const struct store_flush_mark *mark, uint64_t seqno)
{
	struct logfile_record r = {.kind = LOGFILE_FLUSH, .flags = ANNOUNCES_END, .seqno = seqno};

	if (j == NULL)
		return;
	if (mark != NULL)
		r.version = announce_hash_of(mark->database, mark->prefix);
	journal_append(j, &r);
}

void
journal_announce_split(struct journal *j, uint64_t id, bool begins)
{
	const struct logfile_record r = {.kind = LOGFILE_FLUSH,
	    .flags = begins ? ANNOUNCES_SPLIT : ANNOUNCES_SPLIT_END,
	    .version = id};

	if (j != NULL)
		journal_append(j, &r);
}

uint64_t
announce_hash_of(unsigned database, struct slice prefix)
{
	return XXH3_64bits_withSeed(prefix.ptr, prefix.len, database);
}
