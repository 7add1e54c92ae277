/* server/resp/strings/lcs.c: LCS, the longest common subsequence of two values. */
#include "base/lcs.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "server/core/worker.h"
#include "server/resp/call.h"
#include "server/resp/keys/gathered.h"
#include "server/resp/reply.h"

#define NO_MEMORY "ERR Insufficient memory, failed allocating transient memory for LCS"

struct options {
	bool length, indexes, with_run_length;
	int64_t shortest_run;
};

/* Returns an error, or NULL. */
static const char *
parse_options(const struct resp_call *call, struct options *options)
{
	for (uint32_t i = 3; i < call->argc; i++)
		if (resp_word_is(call->argv[i], "len"))
			options->length = true;
		else if (resp_word_is(call->argv[i], "idx"))
			options->indexes = true;
		else if (resp_word_is(call->argv[i], "withmatchlen"))
			options->with_run_length = true;
		else if (!resp_word_is(call->argv[i], "minmatchlen") || i + 1 == call->argc)
			return RESP_SYNTAX_ERROR;
		else if (!resp_parse_integer(call->argv[++i], &options->shortest_run))
			return RESP_NOT_AN_INTEGER;
	if (options->length && options->indexes)
		return "ERR If you want both the length and indexes, please just use IDX.";
	return NULL;
}

static void
reply_text(struct conn *c, const struct lcs *lcs, struct slice a)
{
	struct lcs_run run = lcs_end(lcs);
	char *text = malloc(lcs->length + 1);
	size_t at = lcs->length;

	if (text == NULL) {
		resp_error(c, NO_MEMORY);
		return;
	}
	while (lcs_previous(lcs, &run)) {
		at -= run.len;
		memcpy(text + at, a.ptr + run.a, run.len);
	}
	resp_bulk(c, slice_of(text, lcs->length));
	free(text);
}

static void
reply_range(struct conn *c, size_t first, size_t len)
{
	resp_array(c, 2);
	resp_integer(c, (int64_t)first);
	resp_integer(c, (int64_t)(first + len - 1));
}

static bool
previous_shown(const struct lcs *lcs, const struct options *options, struct lcs_run *run)
{
	while (lcs_previous(lcs, run))
		if ((int64_t)run->len >= options->shortest_run)
			return true;
	return false;
}

static void
reply_runs(struct conn *c, const struct lcs *lcs, const struct options *options)
{
	uint32_t count = 0;

	for (struct lcs_run run = lcs_end(lcs); previous_shown(lcs, options, &run);)
		count++;
	resp_array(c, count);
	for (struct lcs_run run = lcs_end(lcs); previous_shown(lcs, options, &run);) {
		resp_array(c, options->with_run_length ? 3 : 2);
		reply_range(c, run.a, run.len);
		reply_range(c, run.b, run.len);
		if (options->with_run_length)
			resp_integer(c, (int64_t)run.len);
	}
}

static void
reply(struct conn *c, const struct lcs *lcs, const struct options *options, struct slice a)
{
	if (options->indexes) {
		resp_map(c, 2);
		resp_bulk_string(c, "matches");
		reply_runs(c, lcs, options);
		resp_bulk_string(c, "len");
	}
	if (options->indexes || options->length)
		resp_integer(c, (int64_t)lcs->length);
	else
		reply_text(c, lcs, a);
}

void
resp_exec_lcs(const struct resp_call *call)
{
	static const char *const errors[] = {
	    [LCS_TOO_LARGE] =
		"ERR Insufficient memory, transient memory for LCS exceeds proto-max-bulk-len",
	    [LCS_NO_MEMORY] = NO_MEMORY,
	};
	struct options options = {0};
	const char *error = parse_options(call, &options);
	struct lcs lcs = {0};

	if (call->items[0].piece.type != STORE_STRING || call->items[1].piece.type != STORE_STRING)
		error = "ERR The specified keys must contain string values";
	if (error == NULL)
		error = errors[lcs_init(&lcs, call->items[0].value, call->items[1].value)];
	if (error != NULL) {
		resp_error(call->conn, "%s", error);
	} else {
		/* The table has a bit for each pair of bytes. */
		progress_add(call->items[0].value.len * call->items[1].value.len / 8);
		reply(call->conn, &lcs, &options, call->items[0].value);
	}
	lcs_fini(&lcs);
}
