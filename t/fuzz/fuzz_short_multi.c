/* t/fuzz/fuzz_short_multi.c: any bytes as the commands of a forwarded transaction.
 *
 * Each line of the input is also tried as one command, with its words in an array. What is accepted
 * must be within the limits, and each command must have the one key that is locked for it.
 */
#include <stdint.h>

#include "base/buffer.h"
#include "base/log.h"
#include "proto/resp/encode.h"
#include "server/resp/resp.h"
#include "server/resp/short_multi/impl.h"
#include "t/lib/nodes.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define WORDS 12u

static struct conn *
start_node(void)
{
	static struct nodes ns;
	struct conn *v;

	log_set_level(LOG_LEVEL_ERROR);
	nodes_init(&ns, 2, (struct random_state){1});
	ASSERT(resp_init(node_worker(&ns, 0)->server));
	v = conn_inner_new(node_worker(&ns, 0), PROTOCOL_RESP);
	ASSERT(v != NULL && resp_session_of(v) != NULL);
	return v;
}

static void
check_command(struct conn *v, const struct short_txn *t, unsigned i)
{
	char name[STORE_KEY_MAX];
	struct resp_call call;

	ASSERT(resp_call_init_hashed(&call, v, &t->commands[i], &t->keys[i]));
	ASSERT(stored_key_count(&call) == 1 && has_whole_pairs(&call) && !resp_is_program(&call));
	ASSERT(slice_equal(stored_key_name(&call, resp_db(v), 0, name), short_key_name(t, i)));
	ASSERT(t->writes || !short_writes_key(t, i));
	resp_call_fini(&call);
}

static void
check(struct conn *v, struct slice commands)
{
	struct short_batch *b = short_batch_new(v->worker);
	struct short_txn t;

	ASSERT(b != NULL);
	if (short_batch_take_forwarded(b, v, commands, &t)) {
		ASSERT(t.count <= SHORT_FORWARDED_MAX && t.bytes.len == commands.len);
		for (unsigned i = 0; i < t.count; i++)
			check_command(v, &t, i);
	}
	short_batch_free(v->worker, &b);
}

static void
encode_line(struct buffer *to, struct slice line)
{
	struct slice words[WORDS];
	unsigned n = 0;
	char *p;

	while (line.len > 0 && n < WORDS)
		words[n++] = slice_take_until(&line, ' ');
	if ((p = buffer_extend(to, words_size(words, n))) != NULL)
		write_words(p, words, n);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct slice input = slice_of((const char *)data, size);
	struct buffer encoded = {0};
	static struct conn *v;

	if (v == NULL)
		v = start_node();
	v->dialect = size % 2;
	check(v, input);
	while (input.len > 0)
		encode_line(&encoded, slice_take_until(&input, '\n'));
	check(v, buffer_bytes(&encoded));
	buffer_fini(&encoded);
	return 0;
}
