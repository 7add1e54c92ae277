/* t/net/test_peer_client.c: the blocking peer client. The test plays the node on a socket pair, and
 * sends its bytes before the client reads, so no thread is needed. */
#include <criterion/criterion.h>
#include <unistd.h>

#include "net/peer_client.h"

#define SECRET SLICE_LITERAL("0123456789abcdef")

static struct peer_client client, node;
static const struct hello hello;

static void
connect_both(void)
{
	int ends[2];

	cr_assert_eq(socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
	client.channel.fd = ends[0];
	node.channel.fd = ends[1];
	cr_assert(channel_set_timeout(&client.channel, 10));
}

static void
close_both(void)
{
	channel_close(&client.channel);
	channel_close(&node.channel);
}

TestSuite(peer_client, .init = connect_both, .fini = close_both);

/* Makes the node send its greeting, and no proof. */
static void
greet(void)
{
	const unsigned char nonce[HANDSHAKE_NONCE] = {0};
	struct handshake h = {.secret = SECRET, .asks = true};

	handshake_begin(&h, nonce);
	cr_assert(channel_send(&node.channel, handshake_output(&h)));
}

Test(peer_client, a_close_after_the_proof_rejects_the_secret)
{
	greet();
	cr_assert_eq(shutdown(node.channel.fd, SHUT_WR), 0);
	cr_expect(!peer_client_handshake(&client, &hello, SECRET));
	cr_expect(client.handshake.by_them && client.handshake.refusal == REFUSAL_SECRET);
}

Test(peer_client, a_timeout_is_a_refusal_only_on_request)
{
	greet();
	cr_expect(!peer_client_handshake(&client, &hello, SECRET));
	cr_expect_eq(client.handshake.state, HANDSHAKE_GOING);
	greet();
	client.silence_is_close = true;
	cr_expect(!peer_client_handshake(&client, &hello, SECRET));
	cr_expect_eq(client.handshake.refusal, REFUSAL_SECRET);
}

Test(peer_client, skips_frames_before_the_topology)
{
	struct slice text;

	cr_assert(peer_client_send(&node, FRAME_PING, 0, SLICE_LITERAL("other")));
	cr_assert(peer_client_send(&node, FRAME_TOPOLOGY, 0, SLICE_LITERAL("")));
	cr_assert(peer_client_send(&node, FRAME_TOPOLOGY, 0, SLICE_LITERAL("nodes")));
	cr_assert(peer_client_topology(&client, &text));
	cr_expect(slice_is(text, "nodes"));
}

Test(peer_client, delivery_requires_the_matching_pong)
{
	cr_assert(peer_client_send(&node, FRAME_PONG, 0, SLICE_LITERAL("")));
	cr_expect(!peer_client_deliver(&client, FRAME_JOB, SLICE_LITERAL("job")));
	cr_assert(peer_client_send(&node, FRAME_PONG, 1, SLICE_LITERAL("")));
	cr_expect(peer_client_deliver(&client, FRAME_JOB, SLICE_LITERAL("job")));
}

Test(peer_client, rejects_a_frame_with_the_wrong_key)
{
	struct frame frame;

	node.out.key = 1;
	cr_assert(peer_client_send(&node, FRAME_PONG, 1, SLICE_LITERAL("")));
	cr_expect(!peer_client_receive(&client, FRAME_PONG, 1, &frame));
}
