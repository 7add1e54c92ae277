/* t/net/test_channel.c: a signal interrupts each call on a socket with a timeout, as SIGSTOP and
 * SIGCONT do. The handler plays the peer, and lets the call complete. */
#include <criterion/criterion.h>
#include <signal.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

#include "net/channel.h"

#define TIMEOUT_MS 30000

static int listener, peer = -1;
static char bytes[1 << 20];

static void
play_peer(int signal_number)
{
	(void)signal_number;
	if (peer < 0) {
		(void)close(accept(listener, NULL, NULL));
		return;
	}
	(void)recv(peer, bytes, sizeof(bytes), MSG_DONTWAIT);
	(void)send(peer, "x", 1, MSG_DONTWAIT);
}

static void
interrupt(suseconds_t interval)
{
	const struct sigaction action = {.sa_handler = play_peer};
	const struct itimerval timer = {{0, interval}, {0, 20000}};

	cr_assert_eq(sigaction(SIGALRM, &action, NULL), 0);
	cr_assert_eq(setitimer(ITIMER_REAL, &timer, NULL), 0);
}

Test(channel, a_signal_does_not_fail_a_connect)
{
	struct sockaddr_un name = {.sun_family = AF_UNIX};
	struct sockaddr *address = (struct sockaddr *)&name;
	socklen_t len = sizeof(name);
	struct channel first, second;

	listener = socket(AF_UNIX, SOCK_STREAM, 0);
	cr_assert_eq(bind(listener, address, sizeof(name.sun_family)), 0);
	cr_assert(getsockname(listener, address, &len) == 0 && listen(listener, 0) == 0);
	cr_assert(channel_connect(&first, address, len, TIMEOUT_MS));
	interrupt(0);
	cr_assert(channel_connect(&second, address, len, TIMEOUT_MS));
}

Test(channel, a_signal_fails_no_transfer)
{
	struct channel c = {0};
	int ends[2];
	char byte;

	cr_assert_eq(socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
	c.fd = ends[0];
	peer = ends[1];
	cr_assert(channel_set_timeouts(&c, TIMEOUT_MS));
	interrupt(2000);
	cr_assert_eq(channel_receive(&c, &byte, 1), 1);
	while (send(c.fd, bytes, sizeof(bytes), MSG_DONTWAIT) > 0)
		continue;
	cr_assert(channel_send(&c, slice_of(bytes, sizeof(bytes))));
}
