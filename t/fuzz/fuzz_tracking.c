/* t/fuzz/fuzz_tracking.c: a peer that has the secret sends any frames of CLIENT TRACKING.
 *
 *	frame:  [operation 1][token 1][length 1][body]
 *
 * No memory may leak, and the peer's interests and prefixes must end with its link.
 */
#include <stdint.h>

#include "base/log.h"
#include "server/resp/resp.h"
#include "t/lib/nodes.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define HEAD 3u

/* Takes a frame off INPUT. False if there is none. */
static bool
feed(struct link *l, struct slice *input)
{
	const uint8_t *head = (const uint8_t *)input->ptr;

	if (input->len < HEAD || input->len - HEAD < head[2])
		return false;
	slice_advance(input, HEAD + head[2]);
	(void)tracking_on_frame(head[0] < 128 ? l : link_to(link_worker(l), 1),
	    &(struct frame){.id = head[1] % 4u,
		.flags = head[0] % 9,
		.body = {(const char *)head + HEAD, head[2]}});
	return true;
}

/* Nodes take far longer to start than an input takes to run, so each input gets only a new link. */
static void
start(struct nodes *ns)
{
	log_set_level(LOG_LEVEL_ERROR);
	nodes_init(ns, 2, (struct random_state){1});
	if (!resp_init(&ns->nodes[0].m.server))
		panic("no memory");
	ns->nodes[0].m.settings.tracking_keys = 4;
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static struct nodes ns;
	struct slice input = slice_of((const char *)data, size);
	struct server *server = &ns.nodes[0].m.server;
	struct conn *incoming;

	if (ns.count == 0)
		start(&ns);
	incoming = adopt(&ns, 0, 1, false, 1, 2);
	while (feed(incoming->link, &input))
		tracking_serve(node_worker(&ns, 0));
	conn_free(&incoming);
	tracking_serve(node_worker(&ns, 0));
	ASSERT(server->client_tracking.keys + server->client_tracking.prefixes == 0);
	return 0;
}
