/* bench/floor_node.c: a floor node's gets and sets; see floor_node.h.
 *
 * Each take_ function returns the bytes that it used, or 0 if its input is incomplete.
 */
#include "bench/floor_node.h"

#include <endian.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/monotonic.h"
#include "base/number.h"

#define LINE_SIZE       64u
#define REPLICATE_BYTES (32u << 10)
#define REPLICATE_NS    4000000u

#define LENGTH(literal) (sizeof(literal) - 1)

static inline void
put(struct floor_conn *c, struct slice bytes)
{
	memcpy(floor_out_extend(&c->out, bytes.len), bytes.ptr, bytes.len);
}

/* Converts the last eight digits at once. */
static uint32_t
key_number(const struct floor_node *n, const char *key)
{
	uint64_t x;

	memcpy(&x, key + n->key_size - FLOOR_KEY_DIGITS, sizeof(x));
	x = le64toh(x) & 0x0f0f0f0f0f0f0f0fu;
	x = (x * 10 + (x >> 8)) & 0x00ff00ff00ff00ffu;
	x = (x * 100 + (x >> 16)) & 0x0000ffff0000ffffu;
	x = (x * 10000 + (x >> 32)) & 0xffffffffu;
	return x < n->keys ? (uint32_t)x : 0;
}

/* ---- items */

static void
finish_copies(struct floor_node *n, struct floor_conn *c)
{
	for (unsigned i = 0; i < n->copy_count; i++) {
		const struct floor_copy *copy = &n->copies[i];

		if (copy->value != NULL)
			memcpy(copy->item, copy->value, n->value_size);
		else
			memcpy(c->out.bytes + copy->at, copy->item, n->value_size);
	}
	n->copy_count = 0;
}

static void
begin_copy(struct floor_node *n, struct floor_conn *c, struct floor_copy copy)
{
	for (size_t i = 0; i < n->value_size; i += LINE_SIZE)
		__builtin_prefetch(copy.item + i);
	__builtin_prefetch(copy.item + n->value_size - 1);
	n->copies[n->copy_count++] = copy;
	if (n->copy_count == FLOOR_BATCH)
		finish_copies(n, c);
}

/* ---- links */

static void
relay(const struct floor_node *n, struct floor_link *link, const char *key, const char *value)
{
	char *p = floor_out_extend(&link->conn->out, 1 + n->key_size);

	p[0] = value != NULL ? 's' : 'g';
	memcpy(p + 1, key, n->key_size);
	if (value != NULL)
		put(link->conn, slice_of(value, n->value_size));
}

static void
expect_reply(struct floor_link *link, struct floor_slot slot)
{
	if (link->end == link->room && link->first > link->room / 2) {
		link->end -= link->first;
		memmove(link->slots, link->slots + link->first, link->end * sizeof(slot));
		link->first = 0;
	} else if (link->end == link->room) {
		link->room = link->room * 2 + FLOOR_BATCH;
		link->slots = realloc(link->slots, link->room * sizeof(slot));
		ASSERT(link->slots != NULL);
	}
	link->slots[link->end++] = slot;
	slot.conn->waiting++;
}

/* Sets KEY to VALUE. If VALUE is NULL, gets KEY's value into offset AT of C's output. */
static void
serve(struct floor_node *n, struct floor_conn *c, const char *key, const char *value, size_t at)
{
	uint32_t number = key_number(n, key), primary = number % n->nodes;
	size_t place = (size_t)(number / n->nodes) * n->value_size;

	if (c->link == NULL && primary != 0) {
		relay(n, &n->links[primary - 1], key, value);
		expect_reply(&n->links[primary - 1],
		    (struct floor_slot){c, at, value != NULL ? 0 : n->value_size});
	} else if (c->link != NULL && c->link->role == FLOOR_FROM_PRIMARY) {
		begin_copy(n, c, (struct floor_copy){n->replica_items + place, value, at});
	} else {
		begin_copy(n, c, (struct floor_copy){n->items + place, value, at});
		if (value != NULL && n->replica != NULL)
			relay(n, n->replica, key, value);
	}
}

static size_t
take_relayed(struct floor_node *n, struct floor_conn *c, struct slice in)
{
	bool is_set = in.ptr[0] == 's';
	size_t len = 1 + n->key_size + (is_set ? n->value_size : 0), at = c->out.len;

	if (in.len < len)
		return 0;
	if (!is_set)
		(void)floor_out_extend(&c->out, n->value_size);
	else if (c->link->role == FLOOR_FROM_ENTRY)
		put(c, SLICE_LITERAL("+"));
	serve(n, c, in.ptr + 1, is_set ? in.ptr + 1 + n->key_size : NULL, at);
	return len;
}

static size_t
take_reply(struct floor_link *link, struct slice in)
{
	const struct floor_slot *slot = &link->slots[link->first];

	if (in.len < slot->len)
		return 0;
	memcpy(slot->conn->out.bytes + slot->at, in.ptr, slot->len);
	if (--slot->conn->waiting == 0)
		floor_conn_queue(slot->conn);
	link->first++;
	return slot->len > 0 ? slot->len : 1;
}

/* There is no timer, so an idle node keeps its last batch. */
static bool
replication_is_due(struct floor_node *n)
{
	uint64_t now = monotonic_ns();

	if (n->replica->conn->out.len < REPLICATE_BYTES && now - n->replicated_ns < REPLICATE_NS)
		return false;
	n->replicated_ns = now;
	return true;
}

void
floor_node_flush(struct floor_node *n)
{
	for (struct floor_link *link = n->links; link < n->links + n->link_count; link++)
		if (link->conn->out.len > 0 && (link != n->replica || replication_is_due(n)))
			floor_conn_queue(link->conn);
}

/* ---- clients */

static void
get(struct floor_node *n, struct floor_conn *c, const char *key, struct slice head)
{
	char *value =
	    mempcpy(floor_out_extend(&c->out, head.len + n->value_size + 2), head.ptr, head.len);

	value[n->value_size] = '\r';
	value[n->value_size + 1] = '\n';
	serve(n, c, key, NULL, (size_t)(value - c->out.bytes));
}

/* LINE is the length of the first line. */
static size_t
take_text(struct floor_node *n, struct floor_conn *c, struct slice in, size_t line)
{
	size_t at = LENGTH("get ");

	if (line <= at + n->key_size || (in.ptr[0] != 'g' && in.ptr[0] != 's')) {
		put(c, SLICE_LITERAL("ERROR\r\n"));
		return line;
	}
	if (in.ptr[0] == 's') {
		if (in.len < line + n->value_size + 2)
			return 0;
		put(c, SLICE_LITERAL("STORED\r\n"));
		serve(n, c, in.ptr + at, in.ptr + line, 0);
		return line + n->value_size + 2;
	}
	for (; at + n->key_size < line; at += n->key_size + 1) {
		char *p = floor_out_extend(&c->out, LENGTH("VALUE ") + n->key_size);

		memcpy(mempcpy(p, "VALUE ", LENGTH("VALUE ")), in.ptr + at, n->key_size);
		get(n, c, in.ptr + at, slice_of(n->text_head, n->text_head_len));
	}
	put(c, SLICE_LITERAL("END\r\n"));
	return line;
}

/* GET, MGET or SET without options. All sizes are known, so the first letter gives the layout. */
static size_t
take_resp(struct floor_node *n, struct floor_conn *c, struct slice in, size_t line)
{
	size_t key_head = LENGTH("$\r\n") + number_length_u64(n->key_size);
	size_t step = key_head + n->key_size + 2, at = line + LENGTH("$3\r\nGET\r\n"),
	       end = at + step;
	const char *name;

	if (in.len < end)
		return 0;
	name = in.ptr + line + LENGTH("$3\r\n");
	if (name[0] == 'S') {
		end += n->resp_head_len;
		if (in.len < end + n->value_size + 2)
			return 0;
		put(c, SLICE_LITERAL("+OK\r\n"));
		serve(n, c, in.ptr + at + key_head, in.ptr + end, 0);
		return end + n->value_size + 2;
	}
	if (name[0] == 'M') {
		end = ++at + n->multi * step;
		if (in.len < end)
			return 0;
		put(c, slice_of(n->resp_array, n->resp_array_len));
	}
	for (; at < end; at += step)
		get(n, c, in.ptr + at + key_head, slice_of(n->resp_head, n->resp_head_len));
	return end;
}

static size_t
take(struct floor_node *n, struct floor_conn *c, struct slice in)
{
	const char *end;
	size_t line;

	if (c->link != NULL)
		return c->link->role == FLOOR_TO_PRIMARY ? take_reply(c->link, in)
							 : take_relayed(n, c, in);
	end = memchr(in.ptr, '\n', in.len);
	if (end == NULL)
		return 0;
	line = (size_t)(end - in.ptr) + 1;
	return in.ptr[0] == '*' ? take_resp(n, c, in, line) : take_text(n, c, in, line);
}

void
floor_node_answer(struct floor_node *n, struct floor_conn *c, struct slice *window)
{
	size_t used;

	while (window->len > 0 && (used = take(n, c, *window)) > 0)
		*window = slice_of(window->ptr + used, window->len - used);
	finish_copies(n, c);
}
