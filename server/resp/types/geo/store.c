/* server/resp/types/geo/store.c: GEOSEARCHSTORE and GEORADIUS with STORE, as a program.
 *
 * The draft at the destination begins before the search, so that a later flush removes the result too.
 */
#include "server/resp/types/algebra/source.h"
#include "server/resp/types/geo/geo.h"
#include "server/resp/types/transfer.h"

#define COPIED_AT_ONCE ((size_t)256 << 10)

enum stage { BEGINS, SEARCHES, RECEIVES, COPIES, SENDS, REPLIES };

struct storing {
	enum stage stage;
	uint32_t source, destination; /* indexes in argv */
	enum notify_change event;
	int64_t count;
	struct buffer found; /* the reply of _geofind, without its head */
	struct slice unsent; /* of FOUND */
	struct buffer piece;
};

static void
put(struct program *p, const struct storing *s, bool is_first, bool is_last)
{
	transfer_put(p, p->call->argv[s->destination],
	    &(struct transfer_put){.type = STORE_ZSET,
		.is_first = is_first,
		.is_last = is_last,
		.is_members = true,
		.event = s->event,
		.entries = buffer_bytes(&s->piece)});
}

static void
send_piece(struct program *p, struct storing *s)
{
	struct resp_element member, value;

	s->piece.len = 0;
	for (unsigned i = 0; i < BATCH_MEMBERS && s->piece.len < TRANSFER_PIECE; i++) {
		if (!resp_take(&s->unsent, &member) || !resp_take(&s->unsent, &value)) {
			s->stage = REPLIES;
			break;
		}
		structure_encode_entry(&s->piece, SLICE_LITERAL(""), member.text, value.text);
	}
	if (s->found.failed || s->piece.failed)
		resp_memory_error(p->conn);
	else
		put(p, s, false, s->stage == REPLIES);
}

/* The result lasts only until the next command. */
static void
copy_result(struct program *p, struct storing *s)
{
	const size_t n = p->result.len < COPIED_AT_ONCE ? p->result.len : COPIED_AT_ONCE;

	if (!program_reserve(p, n))
		return;
	buffer_append(&s->found, slice_of(p->result.ptr, n));
	slice_advance(&p->result, n);
	if (p->result.len > 0) {
		program_yield(p);
		return;
	}
	s->unsent = buffer_bytes(&s->found);
	s->stage = SENDS;
	send_piece(p, s);
}

static void
resume(struct program *p, void *state)
{
	const struct resp_call *call = p->call;
	struct storing *s = state;
	struct resp_element head;

	if (s->stage != COPIES && program_passes_error(p))
		return;
	switch (s->stage) {
	case BEGINS:
		put(p, s, true, false);
		s->stage = SEARCHES;
		return;
	case SEARCHES:
		PROGRAM_CALL(p, SLICE_LITERAL("_geofind"), call->argv[s->source], call->argv[0]);
		program_words(p, call->argv + s->source + 1, call->argc - s->source - 1);
		s->stage = RECEIVES;
		return;
	case RECEIVES:
		s->count = resp_take(&p->result, &head) ? head.number / 2 : 0;
		s->stage = COPIES;
		copy_result(p, s);
		return;
	case COPIES:
		copy_result(p, s);
		return;
	case SENDS:
		send_piece(p, s);
		return;
	case REPLIES:
		resp_integer(p->conn, s->count);
		return;
	}
}

static void
fini(void *state)
{
	struct storing *s = state;

	buffer_fini(&s->found);
	buffer_fini(&s->piece);
}

void
geo_store(const struct resp_call *call)
{
	static const struct program_ops ops = {.resume = resume, .fini = fini};
	const bool is_search = call->cmd->op == OP_RESP_GEOSEARCHSTORE;
	const struct storing s = {.source = resp_key_index(call, is_search),
	    .destination = resp_key_index(call, !is_search),
	    .event = is_search ? NOTIFY_GEOSEARCHSTORE : NOTIFY_GEORADIUSSTORE};

	program_start(call, &ops, &s, sizeof(s));
}
