/* server/resp/types/set.c: the commands for one set. members.h describes the entries. */
#include "server/resp/types/collection.h"
#include "server/resp/types/members.h"
#include "server/resp/types/pops.h"
#include "server/resp/types/prefetch.h"

/* ---------------------------------------------------------------- reading */

void
resp_exec_scard(const struct resp_call *call)
{
	collection_read(call, STORE_SET_TYPE, members_count_body, NULL, 0);
}

void
resp_exec_sismember(const struct resp_call *call)
{
	collection_read(call, STORE_SET_TYPE, members_exists_body, NULL, 0);
}

static void
smismember_body(struct collection *k, void *state)
{
	uint32_t rank;

	if (!k->is_resumed)
		resp_array(k->conn, k->call->argc - 2);
	for (uint32_t *i = state; *i < k->call->argc && !collection_pause(k); ++*i)
		resp_integer(k->conn, members_find(&k->s, k->call->argv[*i], &rank));
}

void
resp_exec_smismember(const struct resp_call *call)
{
	const uint32_t first = 2;

	collection_read(call, STORE_SET_TYPE, smismember_body, &first, sizeof(first));
}

static void
smembers_body(struct collection *k, void *state)
{
	if (!k->is_resumed)
		resp_set(k->conn, k->s.count);
	for (uint32_t *rank = state; *rank < k->s.count && !collection_pause(k); ++*rank)
		resp_bulk(k->conn, members_at(&k->s, *rank));
}

void
resp_exec_smembers(const struct resp_call *call)
{
	const uint32_t first = 0;

	collection_read(call, STORE_SET_TYPE, smembers_body, &first, sizeof(first));
}

void
resp_exec_sscan(const struct resp_call *call)
{
	members_exec_scan(call, STORE_SET_TYPE, NULL);
}

void
resp_exec_srandmember(const struct resp_call *call)
{
	members_exec_random(call, STORE_SET_TYPE, NULL, NULL);
}

/* ---------------------------------------------------------------- writing */

static void
sadd_body(struct collection *k, void *state)
{
	struct members_progress *p = state;

	for (; p->next < k->call->argc; p->next++) {
		if (collection_pause_writes(k, true))
			return;
		if (prefetch_is_due(&k->s, p->next, 1))
			prefetch_arguments(k->call, &k->s, p->next, 1);
		p->counted += members_put(&k->s, k->call->argv[p->next], SLICE_LITERAL(""));
	}
	resp_integer(k->conn, p->counted);
}

void
resp_exec_sadd(const struct resp_call *call)
{
	const struct members_progress p = {.next = 2};

	collection_write(call, STORE_SET_TYPE, NOTIFY_SADD, sadd_body, &p, sizeof(p));
}

void
resp_exec_srem(const struct resp_call *call)
{
	members_exec_remove(call, STORE_SET_TYPE, NOTIFY_SREM);
}

static void
pop(struct collection *k, uint32_t rank)
{
	resp_bulk(k->conn, members_at(&k->s, rank));
	structure_remove(&k->s, rank, 1);
}

static void
pop_one_body(struct collection *k, void *state UNUSED)
{
	if (k->s.count == 0)
		resp_null(k->conn);
	else
		pop(k, members_random_below(k->s.count));
}

struct pops {
	int64_t left;
	struct pop_check check;
};

/* A packed set is done in one slice, because each slice would need memory for a new item. */
static void
pop_many_body(struct collection *k, void *state)
{
	struct pops *p = state;

	if (!p->check.has_passed) {
		p->left = p->left < k->s.count ? p->left : k->s.count;
		if (!pop_check(k, &p->check, 0, (uint32_t)p->left))
			return;
		resp_set(k->conn, (size_t)p->left);
	}
	for (; p->left > 0 && !(k->s.is_tree && collection_pause(k)); p->left--)
		pop(k, p->left == k->s.count ? 0 : members_random_below(k->s.count));
}

void
resp_exec_spop(const struct resp_call *call)
{
	struct pops p = {0};

	if (call->argc == 2)
		collection_write(call, STORE_SET_TYPE, NOTIFY_SPOP, pop_one_body, NULL, 0);
	else if (call->argc > 3)
		resp_syntax_error(call->conn);
	else if (!resp_parse_integer(call->argv[2], &p.left) || p.left < 0)
		resp_error(call->conn, "ERR value is out of range, must be positive");
	else
		collection_write(call, STORE_SET_TYPE, NOTIFY_SPOP, pop_many_body, &p, sizeof(p));
}
