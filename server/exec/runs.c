/* server/exec/runs.c: the fast path: answers a run of plain requests of one kind, such as a pipeline of gets or the
 * keys of a multi-get.
 *
 * The loop over reads is in read_loop.h. Instructions are counted here too (bench/instructions).
 */
#include "proto/meta.h"
#include "proto/plain_read.h"
#include "proto/reply.h"
#include "server/command/lifetime.h"
#include "server/core/worker.h"
#include "server/exec/exec.h"
#include "server/exec/impl.h"
#include "server/exec/read_loop.h"
#include "server/exec/watch.h"
#include "server/settings/settings.h"

/* ---------------------------------------------------------------- classic */

static ALWAYS_INLINE char *
key_hit(char *p, const struct worker *w, struct slice key, const struct store_view *view)
{
	(void)w;
	p = reply_value(p, key, view->flags, view->size);
	return reply_line_end(put_value(p, view));
}

static __attribute__((noinline)) char *
key_hit_any(char *p, const struct worker *w, struct slice key, const struct store_view *view)
{
	return key_hit(p, w, key, view);
}

static ALWAYS_INLINE char *
key_miss(char *p, struct slice key)
{
	(void)key;
	return p;
}

static ALWAYS_INLINE char *
get_miss(char *p, struct slice key)
{
	(void)key;
	return reply_slice(p, REPLY_END);
}

static ALWAYS_INLINE char *
get_hit(char *p, const struct worker *w, struct slice key, const struct store_view *view)
{
	static const char end[8] = "\r\nEND\r\n"; /* with its NUL, to be copied as one word */

	(void)w;
	p = put_value(reply_value(p, key, view->flags, view->size), view);
	memcpy(p, end, sizeof(end));
	return p + sizeof(end) - 1;
}

static __attribute__((noinline)) char *
get_hit_any(char *p, const struct worker *w, struct slice key, const struct store_view *view)
{
	return get_hit(p, w, key, view);
}

/* ---------------------------------------------------------------- meta */

/* Returns the flags of an mg: all between the key and the end of the line. */
static struct slice
mg_flags(struct slice key)
{
	const char *begin = key.ptr + key.len, *end = begin;

	while (*end != '\r')
		end++;
	return slice_of(begin, (size_t)(end - begin));
}

/* Whether the flags are v alone. */
static ALWAYS_INLINE bool
mg_asks_value(struct slice key)
{
	return likely(memcmp(key.ptr + key.len, " v\r\n", PLAIN_MG_TAIL) == 0);
}

static __attribute__((noinline)) char *
mg_hit_flags(char *p, const struct worker *w, struct slice key, const struct store_view *view)
{
	struct slice flags = mg_flags(key);
	struct meta_facts facts;

	meta_facts_of(w, view, &facts);
	p = reply_plain_mg(p, key, flags, &facts);
	return meta_plain_has(flags, 'v') ? reply_line_end(put_value(p, view)) : p;
}

static ALWAYS_INLINE char *
mg_hit(char *p, const struct worker *w, struct slice key, const struct store_view *view)
{
	if (!mg_asks_value(key)) {
		struct store_view copy = view_told(view);

		return mg_hit_flags(p, w, key, &copy);
	}
	return reply_line_end(put_value(reply_meta_size(p, view->size), view));
}

static __attribute__((noinline)) char *
mg_hit_any(char *p, const struct worker *w, struct slice key, const struct store_view *view)
{
	return mg_hit(p, w, key, view);
}

static char *
mg_miss(char *p, struct slice key)
{
	struct slice flags = mg_flags(key);

	return meta_plain_has(flags, 'q') ? p : reply_plain_mg(p, key, flags, NULL);
}

/* ---------------------------------------------------------------- binary */

static ALWAYS_INLINE char *
binary_hit(char *p, const struct worker *w, struct slice key, const struct store_view *view)
{
	const struct binary_request request = plain_binary_request(key);
	uint64_t cas = cas_shown(w, view->version);

	p = reply_binary_value(p, &request, key, view->flags, view->size, cas);
	return put_value(p, view);
}

static __attribute__((noinline)) char *
binary_hit_any(char *p, const struct worker *w, struct slice key, const struct store_view *view)
{
	return binary_hit(p, w, key, view);
}

static char *
binary_miss(char *p, struct slice key)
{
	const struct binary_request request = plain_binary_request(key);

	return plain_binary_quiet(&request) ? p : reply_binary_missed(p, &request, key);
}

/* ---------------------------------------------------------------- all kinds */

static const struct read_kind kind_key = {
    COUNTED, REPLY_VALUE_MAX - PROTO_KEY_MAX + 2, key_hit, key_hit_any, key_miss, false};
static const struct read_kind kind_get = {
    COUNTED, REPLY_VALUE_MAX - PROTO_KEY_MAX + 8, get_hit, get_hit_any, get_miss, false};
static const struct read_kind kind_mg = {
    COUNTED | STORE_READ_META, REPLY_META_MAX + 2, mg_hit, mg_hit_any, mg_miss, false};
static const struct read_kind kind_binary = {
    COUNTED, REPLY_BINARY_VALUE_MAX, binary_hit, binary_hit_any, binary_miss, false};

bool
exec_read_one(struct conn *c, unsigned form, const struct store_key *key)
{
	if (likely(form == READ_GET))
		return answer_one(c, key, &kind_get);
	if (form == READ_KEY)
		return answer_one(c, key, &kind_key);
	if (form == READ_BINARY)
		return answer_one(c, key, &kind_binary);
	if (!answer_one(c, key, &kind_mg))
		return false;
	counter_add(c->worker, cmd_meta, 1);
	return true;
}

static ALWAYS_INLINE unsigned
answer_form(struct conn *c, enum read_form form, const struct store_key *keys, unsigned n, bool own)
{
	switch (form) {
	case READ_KEY:
		return answer(c, keys, n, &kind_key, NULL, own);
	case READ_GET:
		return answer(c, keys, n, &kind_get, NULL, own);
	case READ_MG:
		n = answer(c, keys, n, &kind_mg, NULL, own);
		counter_add(c->worker, cmd_meta, n);
		return n;
	case READ_BINARY:
		return answer(c, keys, n, &kind_binary, NULL, own);
	}
	panic("a read of the form %d", (int)form);
}

unsigned
exec_reads(struct conn *c, unsigned form, const struct store_key *keys, unsigned n)
{
	return answer_form(c, form, keys, n, false);
}

unsigned
exec_reads_own(struct conn *c, unsigned form, const struct store_key *keys, unsigned n)
{
	return answer_form(c, form, keys, n, true);
}

static unsigned
exec_reads_sized(struct conn *c, unsigned form, const struct store_key *keys, unsigned n,
    uint32_t *sizes, bool own)
{
	ASSERT(form == READ_KEY || form == READ_GET);
	if (own)
		return form == READ_KEY ? answer(c, keys, n, &kind_key, sizes, true)
					: answer(c, keys, n, &kind_get, sizes, true);
	return form == READ_KEY ? answer(c, keys, n, &kind_key, sizes, false)
				: answer(c, keys, n, &kind_get, sizes, false);
}

static void
exec_read_copy(
    struct conn *c, unsigned form, const struct store_key *key, const struct store_view *view)
{
	if (likely(form == READ_GET)) {
		answer_copy(c, key, &kind_get, view);
	} else if (form == READ_KEY) {
		answer_copy(c, key, &kind_key, view);
	} else if (form == READ_BINARY) {
		answer_copy(c, key, &kind_binary, view);
	} else {
		answer_copy(c, key, &kind_mg, view);
		counter_add(c->worker, cmd_meta, 1);
	}
}

const struct key_runs exec_key_runs = {
    exec_reads, exec_read_one, exec_reads_own, exec_reads_sized, exec_read_copy};

/* ---------------------------------------------------------------- sets */

unsigned
exec_sets(struct conn *c, const struct plain_set *sets, const struct store_key *keys, unsigned n)
{
	struct worker *w = c->worker;
	char *p = outq_reserve(&c->out, &w->source, n * REPLY_STORED.len);
	unsigned i = 0;

	if (unlikely(p == NULL))
		return n;
	for (; i < n; i++) {
		struct store_head head = {
		    .flags = sets[i].client_flags,
		    .exptime = lifetime_exptime(w, &keys[i], sets[i].exptime),
		    .size = sets[i].value.len,
		};

		if (head.size >= STORE_PREPARED_VALUE_MIN && i + 1 < n)
			store_prepare_value(&keys[i + 1], sets[i + 1].value.len);
		if (unlikely(store_set(w->store, &keys[i], &head, sets[i].value.ptr) != STORE_OK))
			break;
		p = reply_slice(p, REPLY_STORED);
	}
	outq_commit(&c->out, p);
	counter_add(w, cmd_set, i);
	note_keys(c, keys, i, HOTKEYS_WRITE, 0);
	return i;
}
