/* server/resp/types/hash.c: the commands for hashes. members.h describes the entries. */
#include <math.h>

#include "proto/resp/number.h"
#include "server/resp/types/collection.h"
#include "server/resp/types/members.h"
#include "server/resp/types/prefetch.h"

/* ---------------------------------------------------------------- reading */

static void
reply_field(struct collection *k, struct slice field)
{
	uint32_t rank;

	if (members_find(&k->s, field, &rank))
		resp_bulk(k->conn, structure_value(&k->s, rank));
	else
		resp_null(k->conn);
}

static void
hget_body(struct collection *k, void *state UNUSED)
{
	reply_field(k, k->call->argv[2]);
}

void
resp_exec_hget(const struct resp_call *call)
{
	collection_read(call, STORE_HASH, hget_body, NULL, 0);
}

static void
hmget_body(struct collection *k, void *state)
{
	if (!k->is_resumed)
		resp_array(k->conn, k->call->argc - 2);
	for (uint32_t *i = state; *i < k->call->argc && !collection_pause(k); ++*i)
		reply_field(k, k->call->argv[*i]);
}

void
resp_exec_hmget(const struct resp_call *call)
{
	const uint32_t first = 2;

	collection_read(call, STORE_HASH, hmget_body, &first, sizeof(first));
}

static void
hstrlen_body(struct collection *k, void *state UNUSED)
{
	uint32_t rank;
	const bool found = members_find(&k->s, k->call->argv[2], &rank);

	resp_integer(k->conn, found ? (int64_t)structure_value_len(&k->s, rank) : 0);
}

void
resp_exec_hstrlen(const struct resp_call *call)
{
	collection_read(call, STORE_HASH, hstrlen_body, NULL, 0);
}

void
resp_exec_hexists(const struct resp_call *call)
{
	collection_read(call, STORE_HASH, members_exists_body, NULL, 0);
}

void
resp_exec_hlen(const struct resp_call *call)
{
	collection_read(call, STORE_HASH, members_count_body, NULL, 0);
}

struct listing {
	bool has_fields, has_values;
	uint32_t done;
};

static void
list_body(struct collection *k, void *state)
{
	const uint32_t count = members_count(&k->s);
	const bool has_order = count < k->s.count && !deadlines_exist(&k->s);
	struct listing *l = state;

	if (!k->is_resumed)
		(l->has_fields && l->has_values ? resp_map : resp_array)(
		    k->conn, members_count_living(&k->s));
	for (; l->done < count && !collection_pause(k); l->done++) {
		const uint32_t rank = has_order ? members_rank_in_order(&k->s, l->done) : l->done;

		if (members_is_expired(&k->s, rank))
			continue;
		if (l->has_fields)
			resp_bulk(k->conn, members_at(&k->s, rank));
		if (l->has_values)
			resp_bulk(k->conn, structure_value(&k->s, rank));
	}
}

static void
list(const struct resp_call *call, struct listing l)
{
	collection_read(call, STORE_HASH, list_body, &l, sizeof(l));
}

void
resp_exec_hgetall(const struct resp_call *call)
{
	list(call, (struct listing){.has_fields = true, .has_values = true});
}

void
resp_exec_hkeys(const struct resp_call *call)
{
	list(call, (struct listing){.has_fields = true});
}

void
resp_exec_hvals(const struct resp_call *call)
{
	list(call, (struct listing){.has_values = true});
}

void
resp_exec_hscan(const struct resp_call *call)
{
	members_exec_scan(call, STORE_HASH, resp_bulk);
}

void
resp_exec_hrandfield(const struct resp_call *call)
{
	members_exec_random(call, STORE_HASH, "withvalues", resp_bulk);
}

/* ---------------------------------------------------------------- writing */

static void
hset_body(struct collection *k, void *state)
{
	const struct resp_call *call = k->call;
	struct members_progress *p = state;

	for (; p->next < call->argc; p->next += 2) {
		if (collection_pause_writes(k, true))
			return;
		if (prefetch_is_due(&k->s, p->next, 2))
			prefetch_arguments(call, &k->s, p->next, 2);
		p->counted += members_put(&k->s, call->argv[p->next], call->argv[p->next + 1]);
	}
	if (call->row == resp_row(OP_RESP_HMSET))
		resp_ok(k->conn);
	else
		resp_integer(k->conn, p->counted);
}

void
resp_exec_hset(const struct resp_call *call)
{
	const struct members_progress p = {.next = 2};

	if (call->argc % 2 != 0)
		resp_arity_error(call);
	else
		collection_write(call, STORE_HASH, NOTIFY_HSET, hset_body, &p, sizeof(p));
}

static void
hsetnx_body(struct collection *k, void *state UNUSED)
{
	uint32_t rank;
	const bool found = members_find(&k->s, k->call->argv[2], &rank);

	if (!found)
		members_insert(&k->s, rank, k->call->argv[2], k->call->argv[3]);
	resp_integer(k->conn, !found);
}

void
resp_exec_hsetnx(const struct resp_call *call)
{
	collection_write(call, STORE_HASH, NOTIFY_HSET, hsetnx_body, NULL, 0);
}

void
resp_exec_hdel(const struct resp_call *call)
{
	members_exec_remove(call, STORE_HASH, NOTIFY_HDEL);
}

/* ---------------------------------------------------------------- counters */

/* Gives the command's field the value from TEXT to END, and returns it. */
static struct slice
set_number(struct collection *k, bool found, uint32_t rank, const char *text, const char *end)
{
	const struct slice value = slice_of(text, (size_t)(end - text));

	if (found)
		members_set_value(&k->s, rank, value);
	else
		members_insert(&k->s, rank, k->call->argv[2], value);
	return value;
}

static void
hincrby_body(struct collection *k, void *state)
{
	const int64_t *amount = state;
	char text[RESP_INTEGER_MAX];
	int64_t n = 0;
	uint32_t rank;
	const bool found = members_find(&k->s, k->call->argv[2], &rank);

	if (found && !resp_parse_integer(structure_value(&k->s, rank), &n)) {
		resp_error(k->conn, "ERR hash value is not an integer");
	} else if (__builtin_add_overflow(n, *amount, &n)) {
		resp_error(k->conn, "ERR increment or decrement would overflow");
	} else {
		(void)set_number(k, found, rank, text, resp_format_integer(text, n));
		resp_integer(k->conn, n);
	}
}

void
resp_exec_hincrby(const struct resp_call *call)
{
	int64_t amount;

	if (resp_integer_arg(call, 3, &amount))
		collection_write(
		    call, STORE_HASH, NOTIFY_HINCRBY, hincrby_body, &amount, sizeof(amount));
}

static void
hincrbyfloat_body(struct collection *k, void *state)
{
	char text[RESP_FLOAT_MAX];
	long double amount, x = 0;
	uint32_t rank;
	const bool found = members_find(&k->s, k->call->argv[2], &rank);

	memcpy(&amount, state, sizeof(amount));
	if (found && !resp_parse_float(structure_value(&k->s, rank), &x))
		resp_error(k->conn, "ERR hash value is not a float");
	else if (!isfinite(x + amount))
		resp_error(k->conn, "ERR increment would produce NaN or Infinity");
	else
		resp_bulk(
		    k->conn, set_number(k, found, rank, text, resp_format_float(text, x + amount)));
}

void
resp_exec_hincrbyfloat(const struct resp_call *call)
{
	long double amount;

	if (!resp_parse_float(call->argv[3], &amount))
		resp_error(call->conn, "ERR value is not a valid float");
	else if (!isfinite(amount))
		resp_error(call->conn, "ERR value is NaN or Infinity");
	else
		collection_write(call, STORE_HASH, NOTIFY_HINCRBYFLOAT, hincrbyfloat_body, &amount,
		    sizeof(amount));
}
