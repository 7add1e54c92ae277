/* bench/floor_start.c: the processes, links and memory of the floor's nodes; see floor_node.h. */
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "bench/floor_node.h"

#define HUGE_PAGE ((size_t)2 << 20)

/* Both ends of a new TCP connection on loopback. */
static bool
connect_pair(int ends[2])
{
	struct sockaddr_in a;
	int one = 1, listener = floor_listen(0, &a);

	if (listener < 0)
		return false;
	ends[0] = socket(AF_INET, SOCK_STREAM, 0);
	ends[1] = -1;
	if (ends[0] >= 0 && setsockopt(ends[0], IPPROTO_TCP, TCP_NODELAY, &one, sizeof(one)) == 0 &&
	    connect(ends[0], (const struct sockaddr *)&a, sizeof(a)) == 0)
		ends[1] = accept(listener, NULL, NULL);
	(void)close(listener);
	return ends[1] >= 0;
}

static int
fork_nodes(unsigned nodes)
{
	pid_t entry = getpid();

	for (unsigned i = 1; i < nodes; i++) {
		pid_t pid = fork();

		if (pid < 0)
			return -1;
		if (pid == 0)
			return prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 && getppid() == entry ? (int)i
											   : -1;
	}
	return 0;
}

static struct floor_link *
add_link(struct floor_node *n, int fd, enum floor_role role)
{
	n->links[n->link_count] = (struct floor_link){.fd = fd, .role = role};
	return &n->links[n->link_count++];
}

static int
start_cluster(struct floor_node *n)
{
	int relay[FLOOR_NODES_MAX][2] = {0}, replica[FLOOR_NODES_MAX][2] = {0};
	int self;

	for (unsigned i = 0; i < n->nodes; i++)
		if (!connect_pair(replica[i]) || (i > 0 && !connect_pair(relay[i])))
			return -1;
	self = fork_nodes(n->nodes);
	if (self < 0)
		return -1;
	if (self > 0)
		(void)add_link(n, relay[self][1], FLOOR_FROM_ENTRY);
	for (unsigned i = 1; self == 0 && i < n->nodes; i++)
		(void)add_link(n, relay[i][0], FLOOR_TO_PRIMARY);
	(void)add_link(n, replica[self][1], FLOOR_FROM_PRIMARY);
	n->replica = add_link(n, replica[((unsigned)self + 1) % n->nodes][0], FLOOR_TO_REPLICA);
	return self;
}

/* Writes every page, so that no measurement includes page faults. */
static bool
allocate_items(struct floor_node *n)
{
	size_t share = ((size_t)n->keys / n->nodes + 1) * n->value_size;
	size_t size = ((n->nodes > 1 ? 2 : 1) * share / HUGE_PAGE + 1) * HUGE_PAGE;

	n->items = aligned_alloc(HUGE_PAGE, size);
	if (n->items == NULL)
		return false;
	(void)madvise(n->items, size, MADV_HUGEPAGE);
	memset(n->items, 'x', size);
	n->replica_items = n->items + share;
	return true;
}

int
floor_node_start(struct floor_node *n)
{
	int self = n->nodes > 1 ? start_cluster(n) : 0;

	n->text_head_len =
	    (size_t)snprintf(n->text_head, sizeof(n->text_head), " 0 %u\r\n", n->value_size);
	n->resp_head_len =
	    (size_t)snprintf(n->resp_head, sizeof(n->resp_head), "$%u\r\n", n->value_size);
	n->resp_array_len =
	    (size_t)snprintf(n->resp_array, sizeof(n->resp_array), "*%u\r\n", n->multi);
	return self >= 0 && allocate_items(n) ? self : -1;
}
