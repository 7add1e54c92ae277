/* bench/floor.c: the floor server's main; see floor.h. Prints its port and serves until it is ended. */
#include "bench/floor.h"

#include <arpa/inet.h>
#include <getopt.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>

#include "base/number.h"
#include "bench/floor_node.h"
#include "bench/tls.h"

#define VALUE_MAX (64u << 20)
#define KEYS_MAX  100000000u

struct floor_options {
	uint32_t port, value_size, key_size, multi, keys, nodes;
	bool uring;
	const char *tls; /* the file with certificate and key */
};

static void
print_usage(void)
{
	fprintf(stderr,
	    "usage: floor [--port N] [--io epoll|uring] [--value-size N] [--key-size N] [--multi N] [--tls FILE]\n"
	    "       floor --io uring --keys N [--nodes N] [--port N] [--value-size N] [--key-size N] [--multi N]\n");
}

static bool
parse_number(const char *text, uint32_t most, uint32_t *out)
{
	return number_parse_u32(slice_of_string(text), out) && *out <= most;
}

static bool
parse_options(struct floor_options *o, int argc, char **argv)
{
	static const struct option longs[] = {
	    {"port", required_argument, NULL, 'p'},
	    {"io", required_argument, NULL, 'i'},
	    {"value-size", required_argument, NULL, 'v'},
	    {"key-size", required_argument, NULL, 'K'},
	    {"multi", required_argument, NULL, 'm'},
	    {"tls", required_argument, NULL, 't'},
	    {"keys", required_argument, NULL, 'k'},
	    {"nodes", required_argument, NULL, 'n'},
	    {0},
	};
	bool ok = true;
	int c;

	while (ok && (c = getopt_long(argc, argv, "p:i:v:K:m:t:k:n:", longs, NULL)) != -1) {
		if (c == 'p')
			ok = parse_number(optarg, 65535, &o->port);
		else if (c == 'v')
			ok = parse_number(optarg, VALUE_MAX, &o->value_size);
		else if (c == 'K')
			ok = parse_number(optarg, 250, &o->key_size) && o->key_size > 0;
		else if (c == 'm')
			ok = parse_number(optarg, 1000, &o->multi) && o->multi > 0;
		else if (c == 'k')
			ok = parse_number(optarg, KEYS_MAX, &o->keys);
		else if (c == 'n')
			ok = parse_number(optarg, FLOOR_NODES_MAX, &o->nodes) && o->nodes > 0;
		else if (c == 't')
			o->tls = optarg;
		else if (c == 'i')
			ok = (o->uring = strcmp(optarg, "uring") == 0) ||
			    strcmp(optarg, "epoll") == 0;
		else
			ok = false;
	}
	if (o->keys > 0)
		ok = ok && o->uring && o->key_size > FLOOR_KEY_DIGITS && o->value_size > 0;
	else
		ok = ok && o->nodes == 1;
	return ok && optind == argc && !(o->uring && o->tls != NULL);
}

int
floor_listen(uint32_t port, struct sockaddr_in *a)
{
	socklen_t len = sizeof(*a);
	int one = 1;
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

	*a = (struct sockaddr_in){.sin_family = AF_INET, .sin_port = htons((uint16_t)port)};
	a->sin_addr.s_addr = htonl(INADDR_LOOPBACK);
	if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof(one)) < 0 ||
	    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof(one)) < 0 ||
	    bind(fd, (const struct sockaddr *)a, len) < 0 || listen(fd, 1024) < 0 ||
	    getsockname(fd, (struct sockaddr *)a, &len) < 0)
		return -1;
	return fd;
}

/* Starts the nodes, if any. Only the first process listens. False and errno on failure. */
static bool
start(const struct floor_options *o, struct floor_answers *answers, int *listener)
{
	static struct floor_node node;
	struct sockaddr_in a;

	if (o->keys > 0) {
		int self;

		node = (struct floor_node){
		    .nodes = o->nodes,
		    .keys = o->keys,
		    .key_size = o->key_size,
		    .value_size = o->value_size,
		    .multi = o->multi,
		};
		answers->node = &node;
		self = floor_node_start(&node);
		if (self != 0)
			return self > 0;
	}
	*listener = floor_listen(o->port, &a);
	if (*listener < 0)
		return false;
	printf("%u\n", (unsigned)ntohs(a.sin_port));
	(void)fflush(stdout);
	return true;
}

int
main(int argc, char **argv)
{
	struct floor_options o = {.value_size = 32, .key_size = 20, .multi = 1, .nodes = 1};
	SSL_CTX *tls = NULL;
	static struct floor_answers answers;
	struct rlimit limit;
	const char *why;
	int listener = -1;

	if (!parse_options(&o, argc, argv)) {
		print_usage();
		return 2;
	}
	if (getrlimit(RLIMIT_NOFILE, &limit) == 0) {
		limit.rlim_cur = limit.rlim_max;
		(void)setrlimit(RLIMIT_NOFILE, &limit);
	}
	if (o.tls != NULL && (tls = tls_server(o.tls)) == NULL)
		return 1;
	floor_answers_init(&answers, o.value_size, o.key_size, o.multi);
	if (!start(&o, &answers, &listener)) {
		perror("floor");
		return 1;
	}
	why = o.uring ? floor_serve_uring(&answers, listener)
		      : floor_serve_epoll(&answers, listener, tls);
	fprintf(stderr, "floor: %s\n", why);
	return 1;
}
