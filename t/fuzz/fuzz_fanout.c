/* t/fuzz/fuzz_fanout.c: a peer that has the secret sends any frames of pub/sub.
 *
 *	frame:  [type 1][flags 1][length 1][body]
 *
 * No memory may leak, and the peer's subscriptions must end with its link.
 */
#include <stdint.h>

#include "base/log.h"
#include "t/lib/nodes.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define HEAD 3u

static link_handler *const handlers[] = {
    fanout_on_subscriptions, fanout_on_publish, fanout_on_missed, fanout_on_setting};

/* Takes a frame off INPUT. False if there is none, or the node would close the link. */
static bool
feed(struct link *l, struct slice *input)
{
	const uint8_t *head = (const uint8_t *)input->ptr;

	if (input->len < HEAD || input->len - HEAD < head[2])
		return false;
	slice_advance(input, HEAD + head[2]);
	return handlers[head[0] % 4](l,
	    &(struct frame){
		.id = 1, .flags = head[1], .body = {(const char *)head + HEAD, head[2]}});
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static struct nodes ns;
	struct slice input = slice_of((const char *)data, size);
	struct push_stats stats;
	struct conn *incoming;

	log_set_level(LOG_LEVEL_ERROR);
	nodes_init(&ns, 2, (struct random_state){1});
	incoming = newest(node_worker(&ns, 0));
	ASSERT(!link_outgoing(incoming->link));
	while (feed(incoming->link, &input))
		;
	conn_free(&incoming);
	for (size_t i = 0; i <= size / 1000; i++)
		push_woken(node_worker(&ns, 0));
	push_stats(ns.nodes[0].m.server.push, &stats);
	ASSERT(stats.subscriptions + stats.channels + stats.patterns + stats.shard_channels == 0);
	nodes_fini(&ns);
	return 0;
}
