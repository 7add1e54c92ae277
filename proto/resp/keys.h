/* proto/resp/keys.h: finds the keys, or the channels, among the words of a Redis command.
 *
 * Keys are *movable* if their places depend on the arguments. If those arguments are malformed, the
 * command has no keys, and its executor replies with the error. All functions are pure.
 */
#ifndef PROTO_RESP_KEYS_H
#define PROTO_RESP_KEYS_H

#include "base/assert.h"
#include "proto/resp/parse.h"
#include "proto/resp/table.h"

struct resp_keys {
	uint32_t first, count;
	uint32_t gap; /* words between the first two keys that the row's `step` does not cover */
};

static inline bool
resp_row_is_movable(const struct resp_row *row)
{
	return unlikely(row->last <= RESP_NUMKEYS);
}

/* For a ROW with movable keys that accepts ARGC words. READER is at the first word. */
struct resp_keys resp_movable_keys(
    const struct resp_row *row, struct resp_reader reader, uint32_t argc);

/* The same for words that have been read. */
struct resp_keys resp_movable_keys_in(
    const struct resp_row *row, const struct slice *argv, uint32_t argc);

/* For any ROW that accepts ARGC words. */
static inline struct resp_keys
resp_row_keys(const struct resp_row *row, const struct slice *argv, uint32_t argc)
{
	const int64_t last = row->last >= 0 ? row->last : (int64_t)argc + row->last;

	if (row->first == 0 || row->first >= argc)
		return (struct resp_keys){0};
	if (likely(last == row->first) && !resp_row_is_movable(row))
		return (struct resp_keys){row->first, 1, 0};
	if (resp_row_is_movable(row))
		return resp_movable_keys_in(row, argv, argc);
	return (struct resp_keys){
	    row->first, last < row->first ? 0 : (uint32_t)(last - row->first) / row->step + 1, 0};
}

/* The index among the words of key I. */
static inline uint32_t
resp_keys_index(const struct resp_row *row, struct resp_keys keys, uint32_t i)
{
	return keys.first + i * row->step + (i > 0 ? keys.gap : 0);
}

/* Whether the command may change key I. */
static inline bool
resp_row_writes_key(const struct resp_row *row, uint32_t i)
{
	if (row->last == RESP_STORE_OPTION)
		return i == 1;
	return (row->flags & CMD_WRITE) && (i == 0 || !(row->flags & RESP_STORES));
}

#endif
