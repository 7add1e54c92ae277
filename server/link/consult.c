/* server/link/consult.c: see consult.h.
 *
 * Each node that is asked has a thread of its own, which shares nothing with the caller but a socket pair, as in resolve.c:
 * the caller can stop to wait, or the process end, while a node does not answer.
 */
#include "server/link/consult.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cluster/secrets.h"
#include "net/address_book.h"
#include "net/peer_client.h"
#include "net/resolve.h"
#include "server/core/clock.h"
#include "server/core/endpoint.h"
#include "server/tls/tls.h"

/* The most nodes that are asked. */
#define ASKED_MAX 15u

/* How long a thread waits for each step of the other node. */
#define STEP_MS 2000

/* What a thread needs, which frees it. */
struct question {
	int fd; /* the thread sends the list there, or FAILURE, which is shorter, and closes it */
	struct consult_failure failure;
	char host[TOPOLOGY_NAME_MAX + 1];
	char tls_name[TOPOLOGY_NAME_MAX + 1], own_name[TOPOLOGY_NAME_MAX + 1];
	struct endpoint own;
	uint16_t port;
	struct address_list known; /* to try before DNS */
	struct hello mine;
	struct secrets *secrets; /* which the thread holds */
	struct peer_client client;
	SSL_CTX *tls;     /* NULL: in clear text */
	bool clear;       /* in clear text where that fails */
	bool wants_hello; /* the answer is the node's struct hello */
	bool wants_addresses;
	bool is_notice; /* OFFER is the body of a FRAME_STATS */
	size_t offered; /* the length of OFFER; 0 = the other node is asked for its list */
	char offer[];   /* a list for the other node */
};

static void
question_free(struct question *q)
{
	if (q == NULL)
		return;
	SSL_CTX_free(q->tls);
	secrets_release(&q->secrets);
	free(q);
}

/* ---------------------------------------------------------------- the thread */

/* A release before 0.5.0 answers with other statistics. */
static bool
ask_for_addresses(struct question *q)
{
	char request[sizeof(ADDRESS_BOOK_QUESTION) + ADDRESS_BOOK_ENTRY_TEXT] =
	    ADDRESS_BOOK_QUESTION;
	struct peer_client *p = &q->client;
	char ip[INET6_ADDRSTRLEN];
	struct frame reply;
	struct slice book;

	if (q->own.transport == ENDPOINT_UNKNOWN)
		endpoint_local(p->channel.fd, &q->own);
	endpoint_host(&q->own, ip);
	if (q->own_name[0] != '\0')
		(void)snprintf(
		    request, sizeof(request), ADDRESS_BOOK_QUESTION "%s=%s", q->own_name, ip);
	p->epoch = p->handshake.theirs.epoch;
	if (!peer_client_send(p, FRAME_STATS, 1, slice_of_string(request)) ||
	    !peer_client_receive(p, FRAME_REPLY, 1, &reply) ||
	    !slice_take_prefix(&reply.body, "host_addresses "))
		return false;
	book = slice_take_until(&reply.body, '\n');
	return send(q->fd, book.ptr, book.len, MSG_NOSIGNAL) > 0;
}

/* Passes on the node's topology, or offers the node another one. */
static bool
ask(struct question *q, struct slice secret)
{
	struct peer_client *p = &q->client;
	struct slice text;

	if (!peer_client_handshake(p, &q->mine, secret)) {
		if (p->handshake.by_them)
			q->failure.refusal = (uint8_t)p->handshake.refusal;
		return false;
	}
	if (q->wants_hello)
		return send(q->fd, &p->handshake.theirs, sizeof(struct hello), MSG_NOSIGNAL) > 0;
	if (q->wants_addresses)
		return ask_for_addresses(q);
	p->epoch = q->mine.epoch;
	if (q->offered > 0)
		return peer_client_deliver(
		    p, q->is_notice ? FRAME_STATS : FRAME_TOPOLOGY, slice_of(q->offer, q->offered));
	return peer_client_topology(p, &text) &&
	    send(q->fd, text.ptr, text.len, MSG_NOSIGNAL) == (ssize_t)text.len;
}

/* Why a try on C has failed. Call it before anything else can change errno. */
static enum consult_fault
fault_of(const struct channel *c)
{
	if (c->fd < 0)
		return CONSULT_UNREACHABLE;
	if (errno == EAGAIN)
		return CONSULT_SILENT;
	if (c->ssl == NULL)
		return CONSULT_CLOSED_PLAIN;
	if (SSL_get_verify_result(c->ssl) != X509_V_OK)
		return CONSULT_UNTRUSTED;
	/* OpenSSL reports the other side's alerts from this offset on. */
	if (ERR_GET_LIB(c->tls_error) == ERR_LIB_SSL &&
	    ERR_GET_REASON(c->tls_error) >= SSL_AD_REASON_OFFSET &&
	    ERR_GET_REASON(c->tls_error) <= SSL_AD_REASON_OFFSET + UINT8_MAX)
		return CONSULT_DISTRUSTS_US;
	return SSL_get0_peer_certificate(c->ssl) == NULL ? CONSULT_NO_TLS : CONSULT_CLOSED_TLS;
}

/* Connects to TO and asks with SECRET. If TLS is NULL, uses plaintext. */
static bool
try(struct question *q, const struct resolved_address *to, struct slice secret, SSL_CTX *tls)
{
	struct channel *c = &q->client.channel;
	enum consult_fault fault;
	bool passed;

	errno = 0;
	passed = channel_connect(c, (const struct sockaddr *)&to->address, to->len, STEP_MS) &&
	    (tls == NULL || channel_start_tls(c, tls, q->tls_name)) && ask(q, secret);
	if (!passed && (fault = fault_of(c)) > q->failure.fault)
		q->failure.fault = (uint8_t)fault;
	channel_close(c);
	return passed;
}

static bool
try_each(struct question *q, const struct address_list *list)
{
	bool passed = false;

	for (unsigned i = 0; i < q->secrets->count * list->count && !passed; i++) {
		const struct slice secret = q->secrets->list[i % q->secrets->count];
		const struct resolved_address *to = &list->at[i / q->secrets->count];

		passed = try(q, to, secret, q->tls) ||
		    (q->tls != NULL && q->clear && try(q, to, secret, NULL));
	}
	return passed;
}

static bool
try_by_name(struct question *q)
{
	struct address_list list;

	resolve_now(q->host, q->port, &list);
	if (list.count == 0)
		q->failure.fault = CONSULT_UNRESOLVED;
	return try_each(q, &list);
}

static void *
thread_main(void *arg)
{
	struct question *q = arg;
	bool passed;

	(void)pthread_setname_np(pthread_self(), "consult");
	passed = try_each(q, &q->known);
	/* A question for addresses is soon repeated, and must not wait for DNS that is down. */
	if (!passed && !(q->wants_addresses && q->known.count > 0))
		passed = try_by_name(q);
	if (q->fd >= 0 && !passed)
		(void)send(q->fd, &q->failure, sizeof(q->failure), MSG_NOSIGNAL);
	if (q->fd >= 0)
		(void)close(q->fd);
	question_free(q);
	return NULL;
}

/* ---------------------------------------------------------------- the caller */

/* The nodes that are asked, and what they have said. */
struct poll_of_nodes {
	const struct topology *mine;
	uint64_t self;
	bool is_sidecar, wants_hello, is_notice;
	const struct address_question *addresses; /* NULL for other questions */
	struct address_book *book;
	struct secrets *secrets;
	struct node_tls tls;
	unsigned count;
	struct pollfd fds[ASKED_MAX]; /* fd < 0: has answered, or will not */
	uint64_t ids[ASKED_MAX];
	struct topology *lists[ASKED_MAX]; /* NULL = none yet */
};

static struct question *
question_new(
    const struct poll_of_nodes *p, const struct topology_node *node, int fd, struct slice offer)
{
	struct question *q = calloc(1, sizeof(*q) + offer.len);
	const struct slice tls_name = p->addresses != NULL ? p->addresses->tls_name : node->host;

	if (q == NULL)
		return NULL;
	q->fd = fd;
	q->wants_hello = p->wants_hello;
	q->is_notice = p->is_notice;
	memcpy(q->host, node->host.ptr, node->host.len);
	memcpy(q->tls_name, tls_name.ptr, tls_name.len);
	q->port = node->peer_port;
	if (p->book != NULL &&
	    address_book_find(p->book, node->host, q->port, monotonic_ms(), &q->known.at[0]))
		q->known.count = 1;
	q->wants_addresses = p->addresses != NULL;
	if (q->wants_addresses) {
		memcpy(q->own_name, p->addresses->own_name.ptr, p->addresses->own_name.len);
		endpoint_local(p->addresses->listener, &q->own);
	}
	/* With its id, another node's log tells of a refusal of this node once, and not of an operator's, too. */
	q->mine = (struct hello){.node_id = p->self,
	    .epoch = topology_epoch(p->mine),
	    .digest = topology_digest(p->mine)};
	if (p->is_sidecar)
		q->mine = (struct hello){.role = HANDSHAKE_SIDECAR, .worker = UINT16_MAX};
	topology_cluster_id(p->mine, q->mine.cluster);
	q->secrets = secrets_hold(p->secrets);
	q->clear = p->tls.mode != PEER_TLS_REQUIRE;
	if (p->tls.mode != PEER_TLS_OFF && (q->tls = tls_hold_peer_context(p->tls.tls)) == NULL) {
		question_free(q);
		return NULL;
	}
	q->offered = offer.len;
	memcpy(q->offer, offer.ptr, offer.len);
	return q;
}

/* Has a thread ask Q, which is its own then, or the function's. */
static bool
begin_thread(struct question *q)
{
	pthread_t thread;

	if (q != NULL && pthread_create(&thread, NULL, thread_main, q) == 0) {
		(void)pthread_detach(thread);
		return true;
	}
	question_free(q);
	return false;
}

/* Begins to ask NODE. Returns the socket from which its list comes, or -1. */
static int
begin(const struct poll_of_nodes *p, const struct topology_node *node)
{
	int ends[2];

	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0)
		return -1;
	if (begin_thread(question_new(p, node, ends[1], SLICE_LITERAL(""))))
		return ends[0];
	(void)close(ends[0]);
	(void)close(ends[1]);
	return -1;
}

static void
begin_all(struct poll_of_nodes *p)
{
	for (unsigned i = 0; i < topology_count(p->mine) && p->count < ASKED_MAX; i++) {
		const struct topology_node *node = topology_node(p->mine, i);

		if (node->id == p->self)
			continue;
		p->ids[p->count] = node->id;
		p->fds[p->count++] = (struct pollfd){.fd = begin(p, node), .events = POLLIN};
	}
}

bool
consult_is_other_ring(const struct topology *mine, const struct topology *theirs)
{
	if (topology_options(mine)->points != topology_options(theirs)->points)
		return true;
	/* A cluster that has never changed cannot have switched. */
	return topology_epoch(theirs) > 1 ? !topology_may_follow(mine, theirs)
					  : !topology_same_kind(mine, theirs);
}

/* Whether A and B differ in nothing but their nodes. */
static bool
are_of_one_kind(const struct topology *a, const struct topology *b)
{
	const struct topology_options *x = topology_options(a), *y = topology_options(b);

	return slice_equal(x->cluster, y->cluster) && x->epoch == y->epoch && x->kind == y->kind &&
	    x->points == y->points && x->replicas == y->replicas;
}

/* Whether more than half of the nodes that LIST names, of those that were asked, have it. */
static bool
has_majority(const struct poll_of_nodes *p, const struct topology *list)
{
	unsigned named = 0, agree = 0, index;

	for (unsigned i = 0; i < p->count; i++) {
		named += topology_find_id(list, p->ids[i], &index);
		agree +=
		    p->lists[i] != NULL && topology_digest(p->lists[i]) == topology_digest(list);
	}
	return 2 * agree > named;
}

/* Takes the answer of the node with the index I. Returns false where it ends the poll: *CHOSEN is the list to take, or
 * NULL. */
static bool
take_answer(struct poll_of_nodes *p, unsigned i, struct topology **chosen)
{
	const struct topology *mine = p->mine;
	char bytes[TOPOLOGY_TEXT_MAX];
	ssize_t n = recv(p->fds[i].fd, bytes, sizeof(bytes), 0);
	struct topology *theirs = NULL;
	unsigned self;

	(void)close(p->fds[i].fd);
	p->fds[i].fd = -1;
	if (n <= 0 || topology_decode(&theirs, slice_of(bytes, (size_t)n)) != TOPOLOGY_OK)
		return true;
	p->lists[i] = theirs;
	if (topology_epoch(theirs) != topology_epoch(mine) ||
	    topology_digest(theirs) == topology_digest(mine))
		return false;
	if (topology_find_id(theirs, p->self, &self) || !are_of_one_kind(theirs, mine) ||
	    !has_majority(p, theirs))
		return true;
	*chosen = theirs;
	p->lists[i] = NULL;
	return false;
}

/* Takes an answer that lists this node on another ring, if most of the others give it. A single
 * answer could come from the one node that is misconfigured. */
static struct topology *
take_other_ring(struct poll_of_nodes *p)
{
	for (unsigned i = 0, self; i < p->count; i++) {
		struct topology *theirs = p->lists[i];

		if (theirs != NULL && topology_find_id(theirs, p->self, &self) &&
		    consult_is_other_ring(p->mine, theirs) && has_majority(p, theirs)) {
			p->lists[i] = NULL;
			return theirs;
		}
	}
	return NULL;
}

/* Takes the answers that come until END, as far as they are needed. */
static struct topology *
await(struct poll_of_nodes *p, uint64_t end)
{
	struct topology *chosen = NULL;
	unsigned open = p->count;

	while (open > 0) {
		uint64_t now = monotonic_ms();

		if (now >= end || poll(p->fds, p->count, (int)(end - now)) <= 0)
			break;
		open = 0;
		for (unsigned i = 0; i < p->count; i++) {
			if (p->fds[i].fd >= 0 && p->fds[i].revents != 0 &&
			    !take_answer(p, i, &chosen))
				return chosen;
			open += p->fds[i].fd >= 0;
		}
	}
	return take_other_ring(p);
}

struct topology *
consult(const struct topology *mine, uint64_t self, struct address_book *book,
    struct secrets *secrets, struct node_tls tls, unsigned milliseconds)
{
	struct poll_of_nodes p = {
	    .mine = mine, .self = self, .book = book, .secrets = secrets, .tls = tls};
	uint64_t end = monotonic_ms() + milliseconds;
	struct topology *chosen;

	begin_all(&p);
	chosen = await(&p, end);
	for (unsigned i = 0; i < p.count; i++) {
		if (p.fds[i].fd >= 0)
			(void)close(p.fds[i].fd);
		topology_free(&p.lists[i]);
	}
	return chosen;
}

struct topology *
consult_node(const struct topology *t, unsigned node, struct secrets *secrets, struct node_tls tls,
    unsigned milliseconds, struct consult_failure *failure)
{
	const struct poll_of_nodes p = {.mine = t, .secrets = secrets, .tls = tls};
	struct pollfd answer = {.fd = begin(&p, topology_node(t, node)), .events = POLLIN};

	*failure = (struct consult_failure){REFUSAL_NONE, CONSULT_SILENT};
	if (answer.fd < 0)
		return NULL;
	(void)poll(&answer, 1, (int)milliseconds);
	return consult_answer(answer.fd, failure);
}

int
consult_as_sidecar(
    const struct topology *t, unsigned node, struct secrets *secrets, struct node_tls tls)
{
	const struct poll_of_nodes p = {
	    .mine = t, .secrets = secrets, .tls = tls, .is_sidecar = true};

	return begin(&p, topology_node(t, node));
}

int
consult_addresses(
    const struct address_question *question, struct secrets *secrets, struct node_tls tls)
{
	const struct poll_of_nodes p = {.mine = question->topology,
	    .is_sidecar = question->is_sidecar,
	    .addresses = question,
	    .book = question->book,
	    .secrets = secrets,
	    .tls = tls};

	return begin(&p, question->node);
}

struct topology *
consult_answer(int fd, struct consult_failure *failure)
{
	struct topology *theirs = NULL;
	char bytes[TOPOLOGY_TEXT_MAX];
	const ssize_t n = recv(fd, bytes, sizeof(bytes), MSG_DONTWAIT);

	*failure = (struct consult_failure){REFUSAL_NONE, CONSULT_SILENT};
	(void)close(fd);
	if (n == (ssize_t)sizeof(*failure))
		memcpy(failure, bytes, sizeof(*failure));
	else if (n > 0)
		(void)topology_decode(&theirs, slice_of(bytes, (size_t)n));
	return theirs;
}

const char *
consult_fault_text(enum consult_fault fault)
{
	static const char *const texts[CONSULT_FAULTS] = {
	    [CONSULT_SILENT] =
		"did not answer in time. Check that this is its peer port, and that no firewall blocks it",
	    [CONSULT_UNRESOLVED] = "has a name that does not resolve",
	    [CONSULT_UNREACHABLE] =
		"accepts no connection. Check that the node runs, and that this is its peer port",
	    [CONSULT_NO_TLS] =
		"did not answer with TLS. Check that it has the same --peer-tls, and that this is its peer port",
	    [CONSULT_CLOSED_PLAIN] =
		"ended the handshake. If the cluster has --peer-tls=require, this node needs that option and a certificate too. Otherwise check that this is its peer port",
	    [CONSULT_CLOSED_TLS] =
		"ended the handshake after TLS was set up. Check that this node has a node certificate, and that this is its peer port",
	    [CONSULT_DISTRUSTS_US] =
		"rejected this node's certificate. Check that it is a valid node certificate from the cluster's CA",
	    [CONSULT_UNTRUSTED] =
		"has a certificate that this node does not accept. Check that both use the same CA, and that the certificate is valid for this address",
	};

	return texts[fault];
}

void
consult_offer(const struct topology *t, unsigned node, struct address_book *book,
    struct secrets *secrets, struct node_tls tls)
{
	const struct poll_of_nodes p = {.mine = t, .book = book, .secrets = secrets, .tls = tls};

	(void)begin_thread(question_new(&p, topology_node(t, node), -1, topology_encode(t)));
}

void
consult_notify(const struct topology *t, unsigned node, struct slice text, struct secrets *secrets,
    struct node_tls tls)
{
	const struct poll_of_nodes p = {
	    .mine = t, .secrets = secrets, .tls = tls, .is_notice = true};

	ASSERT(text.len > 0);
	(void)begin_thread(question_new(&p, topology_node(t, node), -1, text));
}

/* ---------------------------------------------------------------- the identity */

/* Waits for the next answer. False if it is not the hello of the node that was asked. */
static bool
next_hello(struct poll_of_nodes *p, struct hello *hello)
{
	if (poll(p->fds, p->count, STEP_MS) <= 0)
		return false;
	for (unsigned i = 0; i < p->count; i++) {
		ssize_t n;

		if (p->fds[i].revents == 0)
			continue;
		n = recv(p->fds[i].fd, hello, sizeof(*hello), 0);
		(void)close(p->fds[i].fd);
		p->fds[i].fd = -1;
		return n == (ssize_t)sizeof(*hello) && hello->node_id == p->ids[i];
	}
	return false;
}

/* Ends as soon as the open answers cannot change the result, so a hung node delays no start. */
static uint64_t
await_identity(struct poll_of_nodes *p, const struct identity_claim *own)
{
	const unsigned nodes = p->count + 1;
	unsigned foreign = 0;
	struct hello theirs;

	for (unsigned open = p->count;
	     open > 0 && identity_is_outnumbered(nodes, foreign + open, true); open--) {
		if (!next_hello(p, &theirs))
			continue;
		if (theirs.identity.number == own->number && theirs.identity.has_quorum)
			return 0;
		if (identity_conflicts(own, &theirs.identity) &&
		    identity_is_outnumbered(nodes, ++foreign, theirs.identity.has_quorum))
			return theirs.identity.number;
	}
	return 0;
}

/* A child process asks. A thread that outlived the wait could hold a lock of OpenSSL or of the
 * resolver while the keeper is forked. */
uint64_t
consult_identity(const struct topology *t, uint64_t self, const struct identity_claim *own,
    struct secrets *secrets, struct node_tls tls, unsigned milliseconds)
{
	struct poll_of_nodes p = {
	    .mine = t, .self = self, .secrets = secrets, .tls = tls, .wants_hello = true};
	uint64_t theirs = 0;
	int ends[2];
	pid_t child;

	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0)
		return 0;
	if ((child = fork()) == 0) {
		/* It shares the lock on the data directory, and the listeners. */
		(void)prctl(PR_SET_PDEATHSIG, SIGKILL);
		begin_all(&p);
		theirs = await_identity(&p, own);
		(void)send(ends[1], &theirs, sizeof(theirs), MSG_NOSIGNAL);
		_exit(EXIT_SUCCESS);
	}
	(void)close(ends[1]);
	if (child > 0) {
		(void)poll(&(struct pollfd){.fd = ends[0], .events = POLLIN}, 1, (int)milliseconds);
		(void)recv(ends[0], &theirs, sizeof(theirs), MSG_DONTWAIT);
		(void)kill(child, SIGKILL);
		(void)waitpid(child, NULL, 0);
	}
	(void)close(ends[0]);
	return theirs;
}
