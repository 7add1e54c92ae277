/* server/resp/types/sort/source.c: the internal commands of SORT, at the primaries of their keys.
 *
 *	_elements key rank count    [type, length, batch]
 *	_lookup key field           the reply of HGET, or of GET if FIELD is empty
 *
 * A batch has up to COUNT elements from RANK on, each counted (buffer.h). A sorted set's are in the
 * order of their scores. A _lookup with several pairs is split like an MGET, also at one primary, and
 * its reply is an array. Nodes exchange these commands.
 */
#include "base/number.h"
#include "server/resp/types/algebra/batch.h"
#include "server/resp/types/collection.h"

#define ANY_TYPE STORE_STRING /* see structure_init */

struct reading {
	uint32_t rank, count;
};

static void
elements_body(struct collection *k, void *state)
{
	const struct reading *r = state;
	struct structure *s = &k->s;
	struct batch batch = {0};

	if (s->count > 0 && s->type != STORE_LIST && s->type != STORE_SET_TYPE &&
	    s->type != STORE_ZSET) {
		resp_error(k->conn, RESP_WRONG_TYPE);
		return;
	}
	batch_read(&batch, s, false, r->rank, r->count);
	for (; batch.next != batch.end; batch.next++)
		buffer_append_counted(k->notes, batch.next->scored.member);
	k->notes->failed |= batch_has_failed(&batch);
	batch_fini(&batch);
	resp_array(k->conn, 3);
	resp_integer(k->conn, s->type);
	resp_integer(k->conn, members_count(s));
	resp_bulk(k->conn, buffer_bytes(k->notes));
}

void
resp_exec_sort_elements(const struct resp_call *call)
{
	struct reading r;

	if (number_parse_u32(call->argv[2], &r.rank) && number_parse_u32(call->argv[3], &r.count) &&
	    r.count <= BATCH_MEMBERS)
		collection_read(call, ANY_TYPE, elements_body, &r, sizeof(r));
	else
		resp_syntax_error(call->conn);
}

void
resp_exec_lookup(const struct resp_call *call)
{
	if (call->argc != 3)
		resp_arity_error(call);
	else if (call->argv[2].len > 0)
		resp_exec_hget(call);
	else
		resp_exec_get(call);
}
