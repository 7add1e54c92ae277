/* server/membership/sidecar/inspect.c: shows a sidecar to `stats clients` as one client of this
 * node. Nobody else can report its load, because ringctl knows only the nodes. */
#include "server/resp/admin/inspect.h"
#include "server/core/protocol.h"
#include "server/forward/answer.h"
#include "server/forward/origin.h"
#include "server/link/sidecar.h"
#include "server/membership/sidecar/attached.h"
#include "server/resp/session.h"

bool
attached_is_sidecar(const struct conn *c)
{
	return c->state == CONN_LINK && link_role(c->link) == HANDSHAKE_SIDECAR &&
	    !link_outgoing(c->link);
}

static void
visit_command(
    const struct server *server, struct frame frame, request_key_visitor *visit, void *context)
{
	const struct protocol_ops *protocol;
	struct origin origin;

	if (!origin_read(frame.flags, &frame.body, &origin) || frame.body.len == 0)
		return;
	protocol = server->protocols[origin.protocol];
	if (origin.protocol == PROTOCOL_RESP)
		(void)resp_inspect_in(resp_dialect_db(origin.dialect), frame.body, visit, context);
	else if (protocol != NULL && protocol->guess_key != NULL)
		visit(context, protocol->guess_key(frame.body));
}

uint64_t
attached_inspect(
    const struct conn *c, struct slice frames, request_key_visitor *visit, void *context)
{
	struct keys_body keys;
	struct frame frame;
	uint64_t requests = 0;

	while (frame_peek(&frames, &frame)) {
		if (frame.type == FRAME_KEYS && keys_body_read(c->worker, frame.body, &keys)) {
			requests += keys.count;
			while (keys.keys.len > 0)
				visit(context, keys_body_next(&keys));
		} else if (frame.type == FRAME_COMMAND || frame.type == FRAME_STREAM_BEGIN) {
			requests++;
			visit_command(c->worker->server, frame, visit, context);
		} else {
			requests += frame.type == FRAME_TXN || frame.type == FRAME_SURVEY ||
			    (frame.type == FRAME_SIDECAR && frame.flags == SIDECAR_RUN);
		}
	}
	return requests;
}
