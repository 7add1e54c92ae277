/* ringctl/backup/output.c: see output.h. */
#include "ringctl/backup/output.h"

#include <errno.h>
#include <sys/random.h>
#include <time.h>

#include "ringctl/parsers/unzstd.h"
#include "ringctl/progress.h"

#define BATCH_BYTES ((size_t)256 << 10) /* stays in the CPU's cache until it is written */
#define PART_BYTES  ((size_t)512 << 10) /* a larger value is written in parts */

/* ---------------------------------------------------------------- writing, under the lock */

static void
write_block(struct output *out, struct buffer *records)
{
	const struct logfile_block block = {.position = out->file.position,
	    .payload = buffer_bytes(records),
	    .wall = (uint32_t)time(NULL)};
	char head[LOGFILE_BLOCK_HEAD];

	logfile_block_seal(head, &block, out->id);
	outfile_write(&out->file, slice_of(head, sizeof(head)));
	outfile_write(&out->file, block.payload);
	records->len = 0;
}

static void
append_record(struct buffer *records, const struct logfile_record *record)
{
	const size_t size = logfile_record_size(record);

	(void)logfile_record_encode(buffer_reserve(records, size), record);
	records->len += size;
}

/* A structure may be too large for the fields of a PIECE. */
static void
write_parts(struct output *out, struct buffer *records, const struct logfile_record *item)
{
	const uint8_t kind = item->type == LOGFILE_STRING ? LOGFILE_PIECE : LOGFILE_LEAD;
	struct logfile_record part = *item;
	struct slice rest = item->value;

	part.in_parts = kind == LOGFILE_PIECE;
	part.size = (uint32_t)rest.len;
	while (rest.len > 0) {
		part.kind = rest.len > PART_BYTES ? kind : LOGFILE_PUT;
		part.offset = (uint32_t)(item->value.len - rest.len);
		part.value = slice_of(rest.ptr, rest.len > PART_BYTES ? PART_BYTES : rest.len);
		slice_advance(&rest, part.value.len);
		append_record(records, &part);
		write_block(out, records);
	}
}

/* ---------------------------------------------------------------- the interface */

static bool
is_backup(struct slice bytes)
{
	char plain[LOGFILE_HEAD];
	const struct slice start = unzstd_peek(bytes, plain, sizeof(plain));
	struct logfile_head head;

	return logfile_head_decode(&head, start) == LOGFILE_OK && head.purpose == LOGFILE_BACKUP;
}

void
output_init(struct output *out, const char *path, bool force)
{
	static const struct outfile_kind kind = {.noun = "backup",
	    .description = "a backup that this ringctl can read",
	    .is_own = is_backup};

	*out = (struct output){.created = (uint32_t)time(NULL)};
	(void)pthread_mutex_init(&out->lock, NULL);
	if (getrandom(&out->id, sizeof(out->id), 0) != (ssize_t)sizeof(out->id))
		die(STATUS_REFUSED, "cannot get a random id for the backup: %s", strerror(errno));
	outfile_init(&out->file, &kind, path, force);
}

void
output_begin(struct output *out, uint64_t items)
{
	char bytes[LOGFILE_HEAD];

	logfile_head_encode(bytes,
	    &(struct logfile_head){.allows_high_databases = out->allows_high_databases,
		.purpose = LOGFILE_BACKUP,
		.id = out->id,
		.items = items,
		.wall = out->created});
	outfile_write(&out->file, slice_of(bytes, sizeof(bytes)));
}

/* Writes BATCH, and then LARGE unless that is NULL. The totals of BATCH include LARGE. */
static void
write_batch(struct output *out, struct output_batch *batch, const struct logfile_record *large)
{
	(void)pthread_mutex_lock(&out->lock);
	if (batch->records.len > 0)
		write_block(out, &batch->records);
	if (large != NULL)
		write_parts(out, &batch->records, large);
	out->totals.items += batch->totals.items;
	out->totals.bytes += batch->totals.bytes;
	(void)pthread_mutex_unlock(&out->lock);
	progress_add(batch->totals.items, batch->totals.bytes);
	batch->totals = (struct backup_totals){0};
}

void
output_add(struct output *out, struct output_batch *batch, const struct logfile_record *item)
{
	const bool is_large = item->value.len > PART_BYTES;

	batch->totals.items++;
	batch->totals.bytes += item->key.len + item->value.len;
	if (!is_large)
		append_record(&batch->records, item);
	if (is_large || batch->records.len >= BATCH_BYTES)
		write_batch(out, batch, is_large ? item : NULL);
}

void
output_flush(struct output *out, struct output_batch *batch)
{
	write_batch(out, batch, NULL);
	buffer_fini(&batch->records);
}

bool
output_restart(struct output *out)
{
	out->totals = (struct backup_totals){0};
	return outfile_restart(&out->file);
}

bool
output_can_restart(struct output *out)
{
	bool can_restart;

	(void)pthread_mutex_lock(&out->lock);
	can_restart = outfile_can_restart(&out->file);
	(void)pthread_mutex_unlock(&out->lock);
	return can_restart;
}

void
output_finish(struct output *out)
{
	struct buffer records = {0};
	char totals[BACKUP_TOTALS];

	backup_totals_encode(totals, out->totals);
	append_record(&records,
	    &(struct logfile_record){.kind = LOGFILE_END,
		.flags = out->kind,
		.key = SLICE_LITERAL(""),
		.value = slice_of(totals, sizeof(totals))});
	write_block(out, &records);
	buffer_fini(&records);
	(void)pthread_mutex_destroy(&out->lock);
}
