/* server/resp/types/geo/store.c: GEOSEARCHSTORE and GEORADIUS with STORE, as a program.
 *
 * It is a chain of stages with one input: the reply to _geofind, or the source itself if the program
 * runs at once. The draft at the destination begins before the search, so that a later flush removes
 * the result too.
 */
#include "server/resp/types/algebra/algebra.h"
#include "server/resp/types/geo/geo.h"

#define COPIED_AT_ONCE ((size_t)256 << 10)

struct storing {
	struct algebra algebra; /* the first member */
	struct buffer found;    /* the reply of _geofind, without its head */
	struct slice unread;    /* of that reply, then of FOUND */
};

static bool
add_hits(struct algebra *a)
{
	struct storing *s = (struct storing *)a;
	const size_t most = a->work + ALGEBRA_STAGE_WORK;
	struct resp_element member, value;

	while (a->work < most) {
		if (!resp_take(&s->unread, &member) || !resp_take(&s->unread, &value))
			return algebra_go(a, algebra_end_result);
		algebra_add(
		    a, (struct scored){.member = member.text, .score = zset_score_of(value.text)});
		algebra_work(a, member.text);
	}
	return algebra_go(a, algebra_pass_result);
}

/* The result lasts only until the next command. */
static bool
copy_result(struct algebra *a)
{
	struct storing *s = (struct storing *)a;
	const size_t n = s->unread.len < COPIED_AT_ONCE ? s->unread.len : COPIED_AT_ONCE;

	if (!program_reserve(a->program, n))
		return false;
	buffer_append(&s->found, slice_of(s->unread.ptr, n));
	if (s->found.failed)
		return program_lack_memory(a->program);
	slice_advance(&s->unread, n);
	a->work += n;
	if (s->unread.len > 0)
		return true;
	s->unread = buffer_bytes(&s->found);
	a->produce = add_hits;
	return algebra_go(a, add_hits);
}

static bool
take_result(struct algebra *a)
{
	struct storing *s = (struct storing *)a;
	struct resp_element head;

	(void)resp_take(&a->program->result, &head);
	s->unread = a->program->result;
	a->program->result.len = 0;
	return algebra_go(a, copy_result);
}

static bool
search(struct algebra *a)
{
	struct program *p = a->program;
	const struct resp_call *call = p->call;
	const uint32_t source = resp_key_index(call, 1 - a->destination);

	if (p->is_at_once)
		return geo_collect(a, 1 - a->destination) && algebra_go(a, algebra_end_result);
	PROGRAM_CALL(p, SLICE_LITERAL("_geofind"), call->argv[source], call->argv[0]);
	program_words(p, call->argv + source + 1, call->argc - source - 1);
	return algebra_await(a, take_result);
}

static void
fini(void *state)
{
	struct storing *s = state;

	buffer_fini(&s->found);
	algebra_fini(&s->algebra);
}

void
geo_store(const struct resp_call *call)
{
	static const struct program_ops ops = {.resume = algebra_resume, .fini = fini};
	static const struct algebra_command by_search = {
	    .type = STORE_ZSET, .output = ALGEBRA_STORE, .event = NOTIFY_GEOSEARCHSTORE};
	static const struct algebra_command by_radius = {
	    .type = STORE_ZSET, .output = ALGEBRA_STORE, .event = NOTIFY_GEORADIUSSTORE};
	const bool is_search = call->cmd->op == OP_RESP_GEOSEARCHSTORE;
	const struct storing s = {.algebra = {.command = is_search ? &by_search : &by_radius,
				      .destination = is_search ? 0 : 1,
				      .stage = algebra_begin_result,
				      .produce = search}};

	program_start(call, &ops, &s, sizeof(s));
}
