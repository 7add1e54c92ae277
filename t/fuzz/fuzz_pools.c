/* t/fuzz/fuzz_pools.c: any bytes as a table of pools, as one pool, as a POOLS frame and as the saved
 * file. Every accepted table survives printing and parsing, and every error is one printable line. */
#include "server/pools/change.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void
check(bool is_accepted, const struct quota_table *t, const char *error)
{
	char text[QUOTA_TABLE_TEXT_SIZE], ignored[QUOTA_ERROR_SIZE];
	const size_t len = quota_table_print(t, text);
	struct quota_table again;

	ASSERT(len == strlen(text) && strpbrk(text, " \"'#\r\n") == NULL);
	ASSERT(quota_table_parse(&again, slice_of(text, len), ignored));
	ASSERT(pools_tables_equal(t, &again));
	ASSERT(
	    quota_table_fits(t, 64 << 20, ignored) == quota_table_fits(&again, 64 << 20, ignored));
	for (; !is_accepted && *error != '\0'; error++)
		ASSERT(*error >= ' ' && *error <= '~');
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct slice bytes = slice_of((const char *)data, size);
	char error[QUOTA_ERROR_SIZE] = "";
	struct quota_table table;
	struct pools_state state;

	quota_table_init(&table);
	check(quota_table_parse(&table, bytes, error), &table, error);
	check(quota_table_set(&table, bytes, error), &table, error);
	check(quota_table_remove(&table, bytes, error), &table, error);
	if (pools_state_decode(&state, bytes)) {
		(void)pools_change_fits(&table, &state.record.table, &state.vote, error);
		check(pools_declare(&state.record, &table, error), &state.record.table, error);
	}
	(void)pools_file_decode(&state.record, &table, bytes);
	return 0;
}
