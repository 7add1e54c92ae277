/* t/fuzz/fuzz_look_ahead.c: the look-ahead and the guess_key functions read any bytes from a link.
 *
 * They run before the frames are checked. They must stay within the input, send nothing, and leave
 * only correct routes in the worker's table.
 */
#include <stdint.h>

#include "base/log.h"
#include "server/core/protocol.h"
#include "server/forward/forward.h"
#include "server/forward/impl.h"
#include "server/forward/origin.h"
#include "server/forward/route.h"
#include "server/resp/resp.h"
#include "t/lib/nodes.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void
check_route(struct worker *w, struct slice name)
{
	const struct topology *t = w->cluster->topology;
	const struct store_key key = store_key(w->store, name.ptr, name.len);
	const size_t primary = ring_owner(topology_ring(t), ring_hash_key(topology_kind(t), name));

	ASSERT(route(w, &key, false) == (primary == w->cluster->self ? ROUTE_LOCAL : (int)primary));
}

/* Every protocol guesses in a copy of COMMAND, whose bounds the sanitizer knows. */
static void
check_guesses(struct worker *w, struct slice command)
{
	char *copy = malloc(command.len > 0 ? command.len : 1);

	ASSERT(copy != NULL);
	memcpy(copy, command.ptr, command.len);
	for (unsigned i = PROTOCOL_FIRST; i < PROTOCOLS; i++) {
		const struct protocol_ops *protocol = w->server->protocols[i];
		struct slice key;

		if (protocol == NULL || protocol->guess_key == NULL)
			continue;
		key = protocol->guess_key(slice_of(copy, command.len));
		if (key.len == 0)
			continue;
		ASSERT(key.len <= command.len && (size_t)(key.ptr - copy) <= command.len - key.len);
		if (key.len <= STORE_KEY_MAX)
			check_route(w, key);
	}
	free(copy);
}

/* The nodes serve all inputs. The key "k" has an item. */
static struct worker *
start_nodes(void)
{
	static const char value[1000];
	static struct nodes ns;
	struct store_key key;
	struct worker *w;

	log_set_level(LOG_LEVEL_ERROR);
	nodes_init(&ns, 2, (struct random_state){1});
	w = node_worker(&ns, 0);
	ASSERT(resp_init(w->server));
	key = store_key(w->store, "k", 1);
	ASSERT(store_set(w->store, &key, &(struct store_head){.size = sizeof(value)}, value) ==
	    STORE_OK);
	return w;
}

static void
check_link(struct conn *c, struct slice input)
{
	const size_t unsent = outq_bytes(&c->out);
	struct origin origin;
	struct frame frame;

	while (input.len > 0) {
		const size_t unseen = forward_look_ahead(c->link, input);

		ASSERT(outq_bytes(&c->out) == unsent);
		if (unseen == input.len) {
			ASSERT(!frame_peek(&input, &frame));
			return;
		}
		while (input.len != unseen) {
			ASSERT(frame_peek(&input, &frame));
			(void)origin_read(frame.flags, &frame.body, &origin);
			check_guesses(c->worker, frame.body);
		}
	}
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct slice input = slice_of((const char *)data, size);
	static struct worker *w;

	if (w == NULL)
		w = start_nodes();
	route_cache_clear(w->cluster->forward->routes);
	check_link(newest(w), input);
	check_guesses(w, input);
	return 0;
}
