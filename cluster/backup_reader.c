/* cluster/backup_reader.c: see backup_reader.h. */
#include "cluster/backup_reader.h"

#include <endian.h>
#include <stdlib.h>
#include <string.h>

void
backup_totals_encode(char to[BACKUP_TOTALS], struct backup_totals totals)
{
	const uint64_t numbers[2] = {htole64(totals.items), htole64(totals.bytes)};

	memcpy(to, numbers, BACKUP_TOTALS);
}

static enum backup_status
read_head(struct backup_reader *r)
{
	char bytes[LOGFILE_HEAD];
	const size_t len = r->source(r->context, bytes, sizeof(bytes));

	switch (logfile_head_decode(&r->head, slice_of(bytes, len))) {
	case LOGFILE_OK:
		r->position = LOGFILE_HEAD;
		return r->head.purpose == LOGFILE_BACKUP ? BACKUP_OK
		    : r->head.purpose == LOGFILE_JOURNAL ? BACKUP_JOURNAL
							 : BACKUP_FOREIGN;
	case LOGFILE_MORE:
		return BACKUP_TRUNCATED;
	case LOGFILE_FOREIGN:
		return BACKUP_FOREIGN;
	case LOGFILE_NEWER:
		return BACKUP_NEWER;
	default:
		return BACKUP_DAMAGED;
	}
}

enum backup_status
backup_reader_init(struct backup_reader *r, backup_source *source, void *context)
{
	*r = (struct backup_reader){.source = source, .context = context};
	r->status = read_head(r);
	return r->status;
}

static void
drop_value(struct backup_reader *r)
{
	free(r->value);
	r->value = NULL;
	r->value_capacity = 0;
}

void
backup_reader_fini(struct backup_reader *r)
{
	drop_value(r);
}

/* Reads the block at R->position into CHUNK, and decodes its first record. *REST is what follows. */
static enum backup_status
read_block(struct backup_reader *r, struct backup_chunk *chunk, struct logfile_record *first,
    struct slice *rest)
{
	enum logfile_result result = LOGFILE_MORE;
	size_t have = 0, need = LOGFILE_BLOCK_HEAD;
	struct logfile_block block = {0};

	while (result == LOGFILE_MORE) {
		have += r->source(r->context, chunk->block + have, need - have);
		if (have < need)
			return BACKUP_TRUNCATED;
		result = logfile_block_decode(
		    &block, slice_of(chunk->block, have), r->head.id, r->position, &need);
	}
	*rest = chunk->records = block.payload;
	return result == LOGFILE_OK && logfile_record_decode(first, rest) == LOGFILE_OK
	    ? BACKUP_OK
	    : BACKUP_DAMAGED;
}

static void
pass_block(struct backup_reader *r, const struct backup_chunk *chunk)
{
	r->position += LOGFILE_BLOCK_HEAD + chunk->records.len;
}

static enum backup_status
check_items(struct backup_reader *r, const struct backup_chunk *chunk)
{
	struct backup_totals totals = r->totals;
	struct slice rest = chunk->records;
	struct logfile_record item;

	while (rest.len > 0) {
		if (logfile_record_decode(&item, &rest) != LOGFILE_OK || item.kind != LOGFILE_PUT ||
		    item.in_parts)
			return BACKUP_DAMAGED;
		totals.items++;
		totals.bytes += item.key.len + item.value.len;
	}
	r->totals = totals;
	pass_block(r, chunk);
	return BACKUP_OK;
}

/* The memory grows with the bytes that have arrived, not with the size that the file claims. */
static bool
keep_part(struct backup_reader *r, const struct logfile_record *part, size_t offset)
{
	const size_t end = offset + part->value.len;

	if (r->value == NULL || end > r->value_capacity) {
		const size_t capacity =
		    2 * end < part->size || !part->in_parts ? 2 * end : part->size;
		char *larger = realloc(r->value, capacity + 1);

		if (larger == NULL)
			return false;
		r->value = larger;
		r->value_capacity = capacity;
	}
	memcpy(r->value + offset, part->value.ptr, part->value.len);
	return true;
}

static bool
continues(const struct logfile_record *first, const struct logfile_record *part, size_t have)
{
	if ((part->kind != first->kind && part->kind != LOGFILE_PUT) ||
	    part->in_parts != first->in_parts || part->type != first->type)
		return false;
	return first->kind == LOGFILE_LEAD ||
	    (part->kind <= LOGFILE_PIECE && part->size == first->size && part->offset == have);
}

/* Joins a large value. PART is its first record, and each part has a block to itself. */
static enum backup_status
read_large(struct backup_reader *r, struct backup_chunk *chunk, struct logfile_record *part,
    struct slice rest)
{
	const struct slice key =
	    slice_of(memcpy(r->key, part->key.ptr, part->key.len), part->key.len);
	const struct logfile_record first = *part;
	enum backup_status status = BACKUP_OK;
	size_t have = 0;

	for (; status == BACKUP_OK; status = read_block(r, chunk, part, &rest)) {
		if (rest.len > 0 || !continues(&first, part, have) || !slice_equal(part->key, key))
			return BACKUP_DAMAGED;
		if (!keep_part(r, part, have))
			return BACKUP_NO_MEMORY;
		have += part->value.len;
		pass_block(r, chunk);
		if (part->kind == LOGFILE_PUT)
			break;
	}
	if (status != BACKUP_OK)
		return status;
	chunk->is_large = true;
	chunk->large = *part;
	chunk->large.key = key;
	chunk->large.value = slice_of(r->value, have);
	r->totals.items++;
	r->totals.bytes += key.len + have;
	return BACKUP_OK;
}

/* Later releases may add numbers behind the totals. */
static enum backup_status
check_end(struct backup_reader *r, const struct backup_chunk *chunk, struct slice value)
{
	char totals[BACKUP_TOTALS], extra;

	backup_totals_encode(totals, r->totals);
	if (value.len < sizeof(totals) || memcmp(value.ptr, totals, sizeof(totals)) != 0)
		return BACKUP_DAMAGED;
	pass_block(r, chunk);
	return r->source(r->context, &extra, 1) == 0 ? BACKUP_END : BACKUP_TRAILING;
}

static enum backup_status
read_chunk(struct backup_reader *r, struct backup_chunk *chunk)
{
	struct logfile_record first;
	struct slice rest;
	const enum backup_status status = read_block(r, chunk, &first, &rest);

	if (status != BACKUP_OK)
		return status;
	if (first.kind == LOGFILE_END && first.flags < BACKUP_KINDS)
		r->kind = (enum backup_kind)first.flags;
	if (first.kind == LOGFILE_END)
		return rest.len == 0 ? check_end(r, chunk, first.value) : BACKUP_DAMAGED;
	return first.in_parts || first.kind == LOGFILE_LEAD ? read_large(r, chunk, &first, rest)
							    : check_items(r, chunk);
}

enum backup_status
backup_read(struct backup_reader *r, struct backup_chunk *chunk)
{
	drop_value(r);
	chunk->is_large = false;
	if (r->status == BACKUP_OK)
		r->status = read_chunk(r, chunk);
	if (r->status != BACKUP_OK)
		chunk->records = slice_of(chunk->block, 0);
	return r->status;
}

bool
backup_chunk_next(struct backup_chunk *chunk, struct logfile_record *item)
{
	if (!chunk->is_large)
		return logfile_record_decode(item, &chunk->records) == LOGFILE_OK;
	if (chunk->records.len == 0)
		return false;
	chunk->records.len = 0;
	*item = chunk->large;
	return true;
}
