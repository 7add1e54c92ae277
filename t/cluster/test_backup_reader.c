/* t/cluster/test_backup_reader.c: whole, cut, damaged and malformed backups. */
#include <criterion/criterion.h>
#include <string.h>

#include "cluster/backup_reader.h"

#define FILE_ID 7u

static char file[2048], items[256];
static size_t file_len;

static void
begin_file(uint8_t purpose)
{
	logfile_head_encode(file, &(struct logfile_head){.purpose = purpose, .id = FILE_ID});
	file_len = LOGFILE_HEAD;
}

static void
add_block(const struct logfile_record *records, size_t count)
{
	char *const payload = file + file_len + LOGFILE_BLOCK_HEAD, *end = payload;

	for (size_t i = 0; i < count; i++)
		end = logfile_record_encode(end, &records[i]);
	logfile_block_seal(file + file_len,
	    &(struct logfile_block){
		.position = file_len, .payload = slice_of(payload, (size_t)(end - payload))},
	    FILE_ID);
	file_len = (size_t)(end - file);
}

static struct logfile_record
record(uint8_t kind, const char *key, const char *value)
{
	return (struct logfile_record){
	    .kind = kind, .key = slice_of_string(key), .value = slice_of_string(value)};
}

/* Adds a block with a part of a value of six bytes. */
static void
add_part(uint8_t kind, const char *key, uint32_t offset, const char *bytes)
{
	struct logfile_record part = record(kind, key, bytes);

	part.in_parts = true;
	part.size = 6;
	part.offset = offset;
	add_block(&part, 1);
}

static void
add_end(uint64_t count, uint64_t bytes)
{
	struct logfile_record end = record(LOGFILE_END, "", "");
	char totals[BACKUP_TOTALS];

	backup_totals_encode(totals, (struct backup_totals){count, bytes});
	end.value = slice_of(totals, sizeof(totals));
	add_block(&end, 1);
}

static void
make_backup(void)
{
	const struct logfile_record small[] = {
	    record(LOGFILE_PUT, "a", "1"), record(LOGFILE_PUT, "b", "")};

	begin_file(LOGFILE_BACKUP);
	add_block(small, 2);
	add_part(LOGFILE_PIECE, "c", 0, "la");
	add_part(LOGFILE_PIECE, "c", 2, "rg");
	add_part(LOGFILE_PUT, "c", 4, "er");
	add_end(3, 10);
}

static size_t
take(void *rest, char *to, size_t size)
{
	struct slice *bytes = rest;
	const size_t n = size < bytes->len ? size : bytes->len;

	memcpy(to, bytes->ptr, n);
	slice_advance(bytes, n);
	return n;
}

/* Reads LEN bytes of the file, and lists what they yield in ITEMS. */
static enum backup_status
read_file(size_t len)
{
	static struct backup_chunk chunk;
	struct slice rest = slice_of(file, len);
	struct backup_reader reader;
	struct logfile_record item;
	enum backup_status status;
	char *p = items;

	(void)backup_reader_init(&reader, take, &rest);
	do {
		status = backup_read(&reader, &chunk);
		while (backup_chunk_next(&chunk, &item))
			p = mempcpy(
			    mempcpy(p, item.key.ptr, item.key.len), item.value.ptr, item.value.len);
	} while (status == BACKUP_OK);
	*p = '\0';
	cr_assert_eq(backup_read(&reader, &chunk), status);
	backup_reader_fini(&reader);
	return status;
}

/* Reading LEN bytes must end with EXPECTED, and yield no part of a block or of a value. */
static void
expect_fault(size_t len, enum backup_status expected, size_t at)
{
	const enum backup_status status = read_file(len);
	const bool whole =
	    items[0] == '\0' || strcmp(items, "a1b") == 0 || strcmp(items, "a1bclarger") == 0;

	cr_assert(
	    status == expected && whole, "byte %zu: status %d after %s", at, (int)status, items);
}

Test(backup_reader, reads_small_and_large_items)
{
	make_backup();
	cr_assert_eq(read_file(file_len), BACKUP_END);
	cr_assert_str_eq(items, "a1bclarger");
	cr_assert_eq(read_file(file_len + 1), BACKUP_TRAILING);
}

Test(backup_reader, notices_every_truncation)
{
	make_backup();
	for (size_t len = 0; len < file_len; len++)
		expect_fault(len, BACKUP_TRUNCATED, len);
}

Test(backup_reader, notices_every_changed_byte)
{
	make_backup();
	for (size_t at = 0; at < file_len; at++) {
		file[at] ^= 0x10;
		expect_fault(file_len, at < 8 ? BACKUP_FOREIGN : BACKUP_DAMAGED, at);
		file[at] ^= 0x10;
	}
}

Test(backup_reader, refuses_a_journal)
{
	begin_file(LOGFILE_JOURNAL);
	add_end(0, 0);
	cr_assert_eq(read_file(file_len), BACKUP_JOURNAL);
}

static void
expect_damaged(void)
{
	cr_assert_eq(read_file(file_len), BACKUP_DAMAGED);
	cr_assert_str_empty(items);
	begin_file(LOGFILE_BACKUP);
}

Test(backup_reader, refuses_valid_blocks_that_make_no_backup)
{
	const struct logfile_record mixed[] = {
	    record(LOGFILE_PUT, "a", "1"), record(LOGFILE_REMOVE, "a", "")};

	begin_file(LOGFILE_BACKUP);
	add_end(1, 0);
	expect_damaged();
	add_block(mixed, 2);
	expect_damaged();
	add_block(mixed, 0);
	expect_damaged();
	add_part(LOGFILE_PUT, "c", 4, "er");
	expect_damaged();
	add_part(LOGFILE_PIECE, "c", 0, "la");
	add_part(LOGFILE_PUT, "c", 4, "er");
	expect_damaged();
	add_part(LOGFILE_PIECE, "c", 0, "larg");
	add_part(LOGFILE_PUT, "d", 4, "er");
	expect_damaged();
	add_part(LOGFILE_PIECE, "c", 0, "larg");
	add_end(0, 0);
	expect_damaged();
}
