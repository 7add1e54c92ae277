/* t/fuzz/fuzz_backup.c: any bytes as a backup, and as the payloads of blocks with valid checksums.
 * In the second reading, each payload follows a byte with its length. */
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "cluster/backup_reader.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static size_t
take(void *rest, char *to, size_t size)
{
	struct slice *bytes = rest;
	const size_t n = size < bytes->len ? size : bytes->len;

	if (n > 0) {
		memcpy(to, bytes->ptr, n);
		slice_advance(bytes, n);
	}
	return n;
}

static void
read_all(struct slice file)
{
	static struct backup_chunk chunk;
	struct backup_totals seen = {0};
	struct backup_reader reader;
	struct logfile_record item;
	struct slice rest = file;
	enum backup_status status;

	(void)backup_reader_init(&reader, take, &rest);
	while ((status = backup_read(&reader, &chunk)) == BACKUP_OK)
		while (backup_chunk_next(&chunk, &item)) {
			ASSERT(item.kind == LOGFILE_PUT && item.key.len - 1 < LOGFILE_KEY_MAX);
			ASSERT(item.value.len == item.size);
			seen.items++;
			seen.bytes += item.key.len + item.value.len;
		}
	ASSERT(!backup_chunk_next(&chunk, &item));
	ASSERT(seen.items == reader.totals.items && seen.bytes == reader.totals.bytes);
	ASSERT(seen.bytes <= reader.position && reader.position <= file.len);
	ASSERT(status != BACKUP_END || reader.position == file.len);
	backup_reader_fini(&reader);
}

static void
read_sealed(struct slice input)
{
	char *file = malloc(LOGFILE_HEAD + input.len * (1 + LOGFILE_BLOCK_HEAD));
	size_t len = LOGFILE_HEAD;

	ASSERT(file != NULL);
	logfile_head_encode(file, &(struct logfile_head){.purpose = LOGFILE_BACKUP, .id = 1});
	while (input.len > 0) {
		const size_t wanted = (unsigned char)input.ptr[0];
		char *payload = file + len + LOGFILE_BLOCK_HEAD;
		struct logfile_block block = {.position = len};

		slice_advance(&input, 1);
		block.payload = slice_of(payload, take(&input, payload, wanted));
		logfile_block_seal(file + len, &block, 1);
		len += LOGFILE_BLOCK_HEAD + block.payload.len;
	}
	read_all(slice_of(file, len));
	free(file);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	read_all(slice_of((const char *)data, size));
	read_sealed(slice_of((const char *)data, size));
	return 0;
}
