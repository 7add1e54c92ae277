/* server/forward/look_ahead.c: prefetches the items for the requests that a peer has sent together.
 *
 * Each request is executed alone, and would wait alone for its bucket, its item and its route. The
 * frames have not been checked yet, and their keys are guesses: a wrong one only wastes a prefetch.
 */
#include "server/core/protocol.h"
#include "server/forward/answer.h"
#include "server/forward/forward.h"
#include "server/forward/impl.h"
#include "server/forward/origin.h"
#include "server/forward/route.h"

/* A KEYS frame with more keys is prefetched when it is executed. */
#define FEW_KEYS 4u

struct guesses {
	unsigned count, commands;
	struct store_key keys[WORKER_BATCH];
	uint32_t sizes[WORKER_BATCH]; /* of the values to be written, roughly */
};

static void
add(struct guesses *g, struct slice key, size_t size)
{
	if (key.len == 0 || key.len > STORE_KEY_MAX)
		return;
	g->keys[g->count].data = key.ptr;
	g->keys[g->count].len = (uint16_t)key.len;
	g->sizes[g->count++] = (uint32_t)size;
}

static void
add_command(struct guesses *g, const struct worker *w, const struct frame *frame)
{
	struct slice command = frame->body;
	const struct protocol_ops *protocol;
	struct origin origin;

	if (!origin_read(frame->flags, &command, &origin))
		return;
	protocol = w->server->protocols[origin.protocol];
	if (protocol != NULL && protocol->guess_key != NULL)
		add(g, protocol->guess_key(command), command.len);
	g->commands++;
}

static void
add_keys(struct guesses *g, const struct worker *w, const struct frame *frame)
{
	struct keys_body keys;

	if (keys_body_count(frame->body) > FEW_KEYS || !keys_body_read(w, frame->body, &keys))
		return;
	while (keys.keys.len > 0 && g->count < WORKER_BATCH)
		add(g, keys_body_next(&keys), 0);
}

size_t
forward_look_ahead(struct link *l, struct slice input)
{
	struct worker *w = link_worker(l);
	struct guesses g;
	struct frame frame;

	g.count = g.commands = 0;
	for (unsigned i = 0;
	     i < WORKER_BATCH && g.count < WORKER_BATCH && frame_peek(&input, &frame); i++) {
		if (frame.type == FRAME_COMMAND)
			add_command(&g, w, &frame);
		else if (frame.type == FRAME_KEYS)
			add_keys(&g, w, &frame);
	}
	if (g.count < 2)
		return input.len;
	store_prepare(w->store, g.keys, g.count);
	/* The keys of KEYS frames need no route if their items are here. */
	if (2 * g.commands > g.count)
		route_prepare(w, g.keys, g.count);
	for (unsigned i = 0; i < g.count; i++)
		if (g.sizes[i] >= STORE_PREPARED_VALUE_MIN)
			store_prepare_value(&g.keys[i], g.sizes[i]);
	return input.len;
}
