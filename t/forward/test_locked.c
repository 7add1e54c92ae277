/* t/forward/test_locked.c: memcached commands wait for a locked key, here or at its primary, and
 * keep their order. Other keys and other clients go on. */
#include <criterion/criterion.h>

#include "server/forward/route.h"
#include "t/lib/nodes.h"

#define LARGE 40000u /* a value that is streamed */

struct client {
	struct conn *c;
	struct answer sent, got;
	size_t at;
};

static struct nodes ns;
static char locked[8], other[8], third[8]; /* keys of node 0 */
static struct key_wait holder;
static struct store_lock lock;

static void
key_of_first_node(unsigned *number, char name[8])
{
	struct worker *w = node_worker(&ns, 0);
	struct store_key key;

	do
		key = store_key(w->store, name, (size_t)snprintf(name, 8, "k%u", (*number)++));
	while (route(w, &key, false) != ROUTE_LOCAL);
}

static void
set_up(void)
{
	struct random_state r;
	unsigned number = 0;

	random_init(&r);
	nodes_init(&ns, 2, r);
	key_of_first_node(&number, locked);
	key_of_first_node(&number, other);
	key_of_first_node(&number, third);
}

static void
tear_down(void)
{
	nodes_fini(&ns);
}

TestSuite(locked, .init = set_up, .fini = tear_down);

static void
hold(void)
{
	struct worker *w = node_worker(&ns, 0);

	lock.note.hash = store_key(w->store, locked, strlen(locked)).hash;
	holder = (struct key_wait){.claim = {.locks = &lock, .count = 1}};
	cr_assert(key_wait_begin(w, &holder));
}

/* Appends TEXT, with the locked key for '#', others for '@' and '$', and a large value for '*'. */
static void
expand(struct answer *a, const char *text)
{
	for (; *text != '\0'; text++) {
		const char *key = *text == '#' ? locked : *text == '@' ? other : third;

		if (strchr("#@$", *text) != NULL)
			answer_add(a, key, strlen(key));
		else
			for (unsigned i = 0; i < (*text == '*' ? LARGE : 1); i++)
				answer_add(a, text, 1);
	}
}

/* Sends TEXT, and checks that the client gets WANTED and no more. */
static void
say(struct client *cl, const char *text, const char *wanted)
{
	struct answer expected = {0};

	expand(&cl->sent, text);
	expand(&expected, wanted);
	for (unsigned i = 0; i < 200; i++) {
		const size_t n = cl->sent.len - cl->at < 1000 ? cl->sent.len - cl->at : 1000;

		if (n > 0 && machine_receive(cl->c, cl->sent.bytes + cl->at, n))
			cl->at += n;
		nodes_turn(&ns, 1);
		machine_settle(cl->c, &cl->got, SIZE_MAX);
	}
	cr_assert(slice_equal(slice_of(cl->got.len > 0 ? cl->got.bytes : "", cl->got.len),
		      slice_of(expected.len > 0 ? expected.bytes : "", expected.len)),
	    "after %s: %.*s", text, (int)cl->got.len, cl->got.bytes);
	cl->got.len = 0;
	answer_free(&expected);
}

static void
outlast_peer_timeout(void)
{
	for (unsigned ms = 0; ms < 3 * node_worker(&ns, 0)->server->settings->peer_timeout;
	     ms += 20)
		nodes_turn(&ns, 20);
}

static void
client_free(struct client *cl)
{
	conn_free(&cl->c);
	answer_free(&cl->sent);
	answer_free(&cl->got);
}

static const struct {
	const char *request, *reply;
} stories[] = {
    {"get #\r\n", "VALUE # 0 1\r\n1\r\nEND\r\n"},
    {"get none # @ #\r\n", "VALUE # 0 1\r\n1\r\nVALUE @ 0 1\r\n2\r\nVALUE # 0 1\r\n1\r\nEND\r\n"},
    {"gat 0 # @\r\n", "VALUE # 0 1\r\n1\r\nVALUE @ 0 1\r\n2\r\nEND\r\n"},
    {"mg # v\r\nmn\r\n", "VA 1\r\n1\r\nMN\r\n"},
    {"set # 0 0 1\r\n5\r\nincr # 1\r\nget #\r\n", "STORED\r\n6\r\nVALUE # 0 1\r\n6\r\nEND\r\n"},
    {"delete #\r\nget #\r\n", "DELETED\r\nEND\r\n"},
    {"append # 0 0 1\r\n5\r\nmg # v\r\n", "STORED\r\nVA 2\r\n15\r\n"},
    {"set # 0 0 40000\r\n*\r\nmg # s\r\n", "STORED\r\nHD s40000\r\n"},
};

Test(locked, commands_wait_and_keep_their_order)
{
	for (unsigned node = 0; node < 2; node++)
		for (size_t i = 0; i < sizeof(stories) / sizeof(stories[0]); i++) {
			struct client waiting = {.c = machine_conn(&ns.nodes[node].m)};
			struct client going = {.c = machine_conn(&ns.nodes[node].m)};

			say(&going, "set # 0 0 1\r\n1\r\nset @ 0 0 1\r\n2\r\n",
			    "STORED\r\nSTORED\r\n");
			hold();
			say(&waiting, stories[i].request, "");
			say(&going, "set $ 0 0 1\r\n1\r\nset $ 0 0 1\r\n2\r\nget $\r\n",
			    "STORED\r\nSTORED\r\nVALUE $ 0 1\r\n2\r\nEND\r\n");
			outlast_peer_timeout();
			key_wait_end(&holder);
			say(&waiting, "", stories[i].reply);
			client_free(&waiting);
			client_free(&going);
		}
}

Test(locked, clients_get_the_key_in_order_and_may_leave)
{
	struct client clients[3];

	hold();
	for (unsigned i = 0; i < 3; i++) {
		clients[i] = (struct client){.c = machine_conn(&ns.nodes[i == 1].m)};
		say(&clients[i], "add # 0 0 1\r\n1\r\n", "");
	}
	client_free(&clients[0]);
	key_wait_end(&holder);
	say(&clients[1], "", "STORED\r\n");
	say(&clients[2], "", "NOT_STORED\r\n");
	client_free(&clients[1]);
	client_free(&clients[2]);
}
