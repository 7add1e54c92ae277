/* server/resp/types/prefetch.c: see prefetch.h. */
#include "server/resp/types/prefetch.h"

#include "server/core/worker.h"
#include "server/resp/types/members.h"

/* The place of CALL in its worker's batch, or a larger number if it is not from the batch. */
static size_t
place_of(const struct resp_call *call)
{
	return ((uintptr_t)call->cmd - (uintptr_t)call->conn->worker->commands) /
	    sizeof(*call->cmd);
}

void
prefetch_items(const struct resp_call *call, bool writes)
{
	const struct worker *w = call->conn->worker;
	const size_t i = place_of(call);

	if (i == 0 && w->batched > 0)
		structure_prefetch(w->store, &w->keys[0], writes);
	if (i + 2 < w->batched)
		structure_prefetch_header(&w->keys[i + 2]);
	if (i + 1 < w->batched)
		structure_prefetch(w->store, &w->keys[i + 1], writes);
}

/* The index of an argument of CMD that is a member, or UINT32_MAX. */
static uint32_t
member_index(const struct command *cmd)
{
	if (resp_has_trait(cmd->op, TRAIT_MEMBER_FIRST))
		return 2;
	return resp_has_trait(cmd->op, TRAIT_MEMBER_LAST) ? cmd->resp.argc - 1 : UINT32_MAX;
}

void
prefetch_members(const struct resp_call *call, const struct structure *s)
{
	struct worker *w = call->conn->worker;
	uint64_t words[STRUCTURE_AHEAD_MAX];
	size_t i = place_of(call);
	unsigned n = 0;

	if (i + 1 >= w->batched || call->cmd->resp.prefetched ||
	    member_index(call->cmd) == UINT32_MAX)
		return;
	for (; i < w->batched && n < STRUCTURE_AHEAD_MAX; i++) {
		struct resp_request *request = &w->commands[i].resp;
		char prefix[MEMBERS_PREFIX];
		uint32_t at;

		if (w->keys[i].hash != call->key->hash ||
		    (at = member_index(&w->commands[i])) >= request->kept)
			continue;
		words[n++] =
		    structure_word(members_prefix(prefix, request->words[at]), request->words[at]);
		request->prefetched = true;
	}
	if (n > 1)
		structure_look_ahead(s, words, n);
}

void
prefetch_arguments(
    const struct resp_call *call, const struct structure *s, uint32_t i, uint32_t step)
{
	uint64_t words[STRUCTURE_AHEAD_MAX];
	char prefix[MEMBERS_PREFIX];
	unsigned n = 0;

	for (; i < call->argc && n < STRUCTURE_AHEAD_MAX; i += step)
		words[n++] = structure_word(members_prefix(prefix, call->argv[i]), call->argv[i]);
	if (n > 1)
		structure_look_ahead(s, words, n);
}
