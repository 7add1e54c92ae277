/* ringctl/operator.c: speaks to the peer port of a node, as an operator who knows the cluster's secret.
 *
 * A node takes the same frames from an operator as from another node. So one that asks its clients for a password is
 * asked here: for its list of nodes (TOPOLOGY), its figures (STATS), or what any command says (COMMAND).
 */
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "ringctl/host_addresses.h"
#include "ringctl/kept.h"
#include "ringctl/session.h"

#define ANSWER_MAX ((size_t)1 << 30)
#define WHOLE_MAX  1024u  /* bytes of a command that one frame has; longer ones have a value */
#define PART_MAX   32768u /* bytes of a value that one frame has */

static const char unknown_port[] =
    "authentication required, and the peer port is not responding. The default peer port is port + 10000; specify a different one with "
    "--server=HOST:PORT/PEER-PORT";
static const char broken[] = "the connection was closed or timed out before a complete reply";

/* ---------------------------------------------------------------- the handshake */

static const char *
handshake_failure(const struct handshake *h)
{
	if (h->state == HANDSHAKE_GOING)
		return "the node closed the connection";
	if (h->refusal == REFUSAL_NOT_A_NODE)
		return "does not speak the Ringcache peer protocol (with --peer-tls=require, pass a node's certificate with --cert)";
	return refusal_text(h->refusal);
}

/* Connects, and sends MINE with SECRET. If the connection fails, OP's handshake is all zeros. */
static bool
try_handshake(struct peer_client *op, const struct options *o, const struct address *a,
    const struct hello *mine, struct slice secret, const char **why)
{
	op->handshake = (struct handshake){0};
	if (!secure_open_peer(&op->channel, o, a, why))
		return false;
	*why = NULL;
	if (peer_client_handshake(op, mine, secret))
		return true;
	*why = secure_failure(&op->channel, handshake_failure(&op->handshake));
	channel_close(&op->channel);
	return false;
}

/* ---------------------------------------------------------------- the cluster's id */

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static unsigned char cluster_id[TOPOLOGY_CLUSTER_ID];
static bool has_cluster_id;

/* Writes the id of the cluster that was last spoken to; at first that of clusters without a --cluster-id. */
static void
recall_cluster(unsigned char id[TOPOLOGY_CLUSTER_ID])
{
	const struct topology_options options = {
	    .cluster = SLICE_LITERAL("ringcache"), .epoch = 1, .kind = RING_NATIVE};
	struct topology *t;

	(void)pthread_mutex_lock(&lock);
	if (!has_cluster_id &&
	    topology_parse(&t, &options, SLICE_LITERAL("a=a:1")) == TOPOLOGY_OK) {
		topology_cluster_id(t, cluster_id);
		topology_free(&t);
		has_cluster_id = true;
	}
	memcpy(id, cluster_id, TOPOLOGY_CLUSTER_ID);
	(void)pthread_mutex_unlock(&lock);
}

static void
remember_cluster(const unsigned char id[TOPOLOGY_CLUSTER_ID])
{
	(void)pthread_mutex_lock(&lock);
	memcpy(cluster_id, id, TOPOLOGY_CLUSTER_ID);
	(void)pthread_mutex_unlock(&lock);
}

/* ---------------------------------------------------------------- connections */

/* Shakes hands with SECRET. A node of another cluster says which one, and is asked again as one of that. */
static bool
open_with(struct peer_client *op, const struct options *o, const struct address *a,
    struct slice secret, const char **why)
{
	const struct handshake *h = &op->handshake;
	struct hello mine = {0};

	recall_cluster(mine.cluster);
	if (try_handshake(op, o, a, &mine, secret, why))
		return true;
	if (!h->by_them || h->refusal != REFUSAL_CLUSTER)
		return false;
	memcpy(mine.cluster, h->theirs.cluster, TOPOLOGY_CLUSTER_ID);
	if (!try_handshake(op, o, a, &mine, secret, why))
		return false;
	remember_cluster(mine.cluster);
	return true;
}

struct peer_client *
operator_open(const struct options *o, const struct address *a, const char **why)
{
	const struct secrets *secrets = secret_of(o);
	unsigned tried = 0;
	struct peer_client *op;

	if (a->peer_port == 0) {
		*why = unknown_port;
		return NULL;
	}
	if ((op = kept_take_peer(o, a)) != NULL)
		return op;
	op = allocated(calloc(1, sizeof(*op)));
	op->silence_is_close = true;
	do {
		if (open_with(op, o, a, secrets->list[tried++], why)) {
			op->epoch = op->handshake.theirs.epoch;
			return op;
		}
	} while (op->handshake.refusal == REFUSAL_SECRET && tried < secrets->count);
	if (a->guessed && op->handshake.transcript_len == 0)
		*why = unknown_port;
	if (o->secret == NULL && *why == refusal_text(REFUSAL_SECRET))
		*why = "the peer port requires the cluster secret; use --secret=FILE";
	free(op);
	return NULL;
}

void
operator_close(struct peer_client **op)
{
	if (*op == NULL)
		return;
	channel_close(&(*op)->channel);
	free(*op);
	*op = NULL;
}

/* ---------------------------------------------------------------- frames */

const char operator_empty_reply[] = "the node rejected the request";

/* Collects the answer to the request ID in ANSWER, which is empty. False, and why, where there is none. */
static bool
collect(struct peer_client *op, uint64_t id, struct buffer *answer, const char **why)
{
	struct frame frame = {0};

	ASSERT(answer->len == 0);
	*why = broken;
	while (!(frame.flags & FRAME_LAST)) {
		if (!peer_client_receive(op, FRAME_REPLY, id, &frame) ||
		    answer->len + frame.body.len >= ANSWER_MAX)
			return false;
		buffer_put(answer, frame.body.ptr, frame.body.len);
	}
	if (answer->len > 0)
		return true;
	*why = frame.flags & FRAME_NOT_MINE
	    ? "the node is not the key's primary in its own topology"
	    : operator_empty_reply;
	return false;
}

static bool
ask(struct peer_client *op, enum frame_type type, struct slice body, struct buffer *answer,
    const char **why)
{
	*why = broken;
	return peer_client_send(op, type, 1, body) && collect(op, 1, answer, why);
}

/* Sends BODY as a part of the stream with the number 0, of which there is one on a connection. */
static bool
send_part(struct peer_client *op, enum frame_type type, struct slice body)
{
	char bytes[sizeof(uint64_t) + PART_MAX] = {0};

	ASSERT(body.len <= PART_MAX);
	memcpy(bytes + sizeof(uint64_t), body.ptr, body.len);
	return peer_client_send(op, type, 1, slice_of(bytes, sizeof(uint64_t) + body.len));
}

/* Has a command with a value executed, however long that is: its line, then the value in parts, then the end. */
static bool
ask_in_parts(struct peer_client *op, struct slice request, struct buffer *answer, const char **why)
{
	const char *end = memchr(request.ptr, '\n', request.len);
	size_t line = (size_t)(end + 1 - request.ptr);
	bool sent = send_part(op, FRAME_STREAM_BEGIN, slice_of(request.ptr, line));

	slice_advance(&request, line);
	while (sent && request.len > 0) {
		size_t part = request.len < PART_MAX ? request.len : PART_MAX;

		sent = send_part(op, FRAME_STREAM_DATA, slice_of(request.ptr, part));
		slice_advance(&request, part);
	}
	*why = broken;
	return sent && send_part(op, FRAME_STREAM_END, SLICE_LITERAL("")) &&
	    collect(op, 1, answer, why);
}

/* ---------------------------------------------------------------- questions */

struct topology *
operator_topology(struct peer_client *op, const char **why)
{
	struct topology *t;
	struct slice text;

	*why = broken;
	if (!peer_client_topology(op, &text))
		return NULL;
	*why = "the node sent an invalid topology";
	if (topology_decode(&t, text) != TOPOLOGY_OK)
		return NULL;
	host_addresses_ask(op, t);
	return t;
}

json_t *
operator_group_on(struct peer_client *op, const char *group, const char **why)
{
	struct buffer answer = {0};
	json_t *stats = NULL;

	if (ask(op, FRAME_STATS, slice_of_string(group), &answer, why)) {
		stats = json_object();
		for (struct slice lines = buffer_bytes(&answer); lines.len > 0;)
			stats_add_line(stats, slice_take_until(&lines, '\n'));
	}
	buffer_fini(&answer);
	return stats;
}

bool
operator_ask(struct session *s, const struct options *o, const struct address *a,
    enum frame_type type, struct slice request, struct slice *line)
{
	struct peer_client *op;
	bool answered;

	ASSERT(!s->is_open && s->at == 0);
	if ((op = operator_open(o, a, &s->why)) == NULL)
		return false;
	answered = type == FRAME_COMMAND && request.len > WHOLE_MAX
	    ? ask_in_parts(op, request, &s->input, &s->why)
	    : ask(op, type, request, &s->input, &s->why);
	if (answered)
		kept_put_peer(o, a, &op);
	operator_close(&op);
	return (answered && session_line(s, line)) || session_fail(s, s->why);
}

const char *
operator_give(struct peer_client *op, const struct topology *t)
{
	return peer_client_deliver(op, FRAME_TOPOLOGY, topology_encode(t)) ? NULL : broken;
}

const char *
operator_ask_for_job(struct peer_client *op, struct slice body)
{
	return peer_client_deliver(op, FRAME_JOB, body) ? NULL : broken;
}

const char *
operator_offer(const struct options *o, const struct topology_node *node, const struct topology *t)
{
	const struct address a = address_of(node);
	const char *why;
	struct peer_client *op = operator_open(o, &a, &why);

	if (op == NULL)
		return why;
	why = operator_give(op, t);
	operator_close(&op);
	return why;
}
