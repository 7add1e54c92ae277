/* t/fuzz/fuzz_wake.c: a peer that has the secret sends any frames about blocked clients.
 *
 *	frame:  [id 1][flags 1][length 1][body]
 *
 * No memory may leak, and the peer's tickets must end with its link, which resp_fini asserts.
 */
#include <stdint.h>

#include "base/log.h"
#include "server/resp/resp.h"
#include "t/lib/nodes.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define HEAD 3u

/* Takes a frame off INPUT. False if there is none, or the node would close the link. */
static bool
feed(struct link *l, struct slice *input)
{
	const uint8_t *head = (const uint8_t *)input->ptr;

	if (input->len < HEAD || input->len - HEAD < head[2])
		return false;
	slice_advance(input, HEAD + head[2]);
	return wake_on_frame(l,
	    &(struct frame){
		.id = head[0], .flags = head[1], .body = {(const char *)head + HEAD, head[2]}});
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static struct nodes ns;
	struct slice input = slice_of((const char *)data, size);
	struct conn *incoming;

	log_set_level(LOG_LEVEL_ERROR);
	nodes_init(&ns, 2, (struct random_state){1});
	ASSERT(resp_init(&ns.nodes[0].m.server));
	incoming = newest(node_worker(&ns, 0));
	while (feed(incoming->link, &input))
		wake_serve(node_worker(&ns, 0));
	nodes_fini(&ns);
	resp_fini(&ns.nodes[0].m.server);
	return 0;
}
