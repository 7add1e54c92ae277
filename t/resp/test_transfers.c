/* t/resp/test_transfers.c: a seeded model of transactions on three nodes, with and without faults.
 *
 * Each transaction appends its number to some keys, so the values are a record of what has happened.
 * At the end:
 *
 *	- An acknowledged transaction is in all of its keys, and a refused one is in none.
 *	- No transaction is in a key twice.
 *	- A transaction whose client has left is in all keys or in none, unless a node or link failed.
 *	- The keys agree on one order of the transactions.
 *	- A transaction that has watched and read a key follows directly on what it has read.
 *
 *	SEED=n RUNS=n t/resp/test_transfers
 */
#include <limits.h>

#include "t/resp/dialogue.h"

#define NODES   3u
#define CLIENTS 9u
#define KEYS    6u
#define TXNS    400u
#define DIGITS  4u

enum fate { UNDER_WAY, APPLIED, REFUSED, LEFT, UNKNOWN };

struct transaction {
	unsigned keys; /* a bit for each */
	enum fate fate;
	unsigned watched; /* a key */
	long length;      /* of that key when it was read; -1 = nothing is watched */
	unsigned found;   /* keys that have it */
};

struct client {
	struct speaker *s;
	unsigned node;
	struct transaction *txn; /* NULL: idle */
	unsigned replies;        /* that are to come */
	bool reads;              /* they are those of WATCH and STRLEN */
};

static struct talk *t;
static struct random_state *chance;
static char keys[KEYS][64];
static struct transaction txns[TXNS];
static unsigned begun;
static bool faults;

static bool
one_in(unsigned n)
{
	return random_below(chance, n) == 0;
}

/* ---------------------------------------------------------------- clients */

/* Bytes of the reply at the front of BYTES, or 0. The model gets no bulk strings. */
static size_t
reply_size(struct slice bytes)
{
	size_t at = 0;

	for (long lines = 1; lines > 0; lines--) {
		const char *end =
		    at < bytes.len ? memchr(bytes.ptr + at, '\n', bytes.len - at) : NULL;

		if (end == NULL)
			return 0;
		if (bytes.ptr[at] == '*' && bytes.ptr[at + 1] != '-')
			lines += strtol(bytes.ptr + at + 1, NULL, 10);
		at = (size_t)(end + 1 - bytes.ptr);
	}
	return at;
}

static void
add_command(struct answer *a, const char *name, const char *key, const char *value)
{
	struct slice words[3] = {slice_of_string(name)};
	size_t n = 1;

	if (key != NULL)
		words[n++] = slice_of_string(key);
	if (value != NULL)
		words[n++] = slice_of_string(value);
	talk_encode(a, words, n);
}

/* The connection takes the bytes even while it waits, as it does from io_uring. */
static void
send_all(struct client *c, struct answer *a)
{
	conn_input(c->s->c, a->bytes, a->len);
	answer_free(a);
}

/* Whether TXN is sent without MULTI. Otherwise, with one key and no watch, it is a short one. */
static bool
is_bare(const struct transaction *txn)
{
	return txn->length < 0 && __builtin_popcount(txn->keys) == 1 && (txn - txns) % 3 == 0;
}

static void
send_writes(struct client *c)
{
	const bool bare = is_bare(c->txn);
	struct answer a = {0};
	char number[16];

	(void)snprintf(number, sizeof(number), "%04u", (unsigned)(c->txn - txns));
	if (!bare)
		add_command(&a, "MULTI", NULL, NULL);
	for (unsigned i = 0; i < KEYS; i++)
		if (c->txn->keys & 1u << i)
			add_command(&a, "APPEND", keys[i], number);
	if (!bare)
		add_command(&a, "EXEC", NULL, NULL);
	c->reads = false;
	c->replies = (unsigned)__builtin_popcount(c->txn->keys) + (bare ? 0 : 2);
	send_all(c, &a);
}

static void
begin(struct client *c)
{
	struct answer a = {0};

	c->txn = &txns[begun++];
	*c->txn =
	    (struct transaction){.watched = (unsigned)random_below(chance, KEYS), .length = -1};
	c->txn->keys = 1u << c->txn->watched;
	for (uint64_t more = random_below(chance, 4); more > 0; more--)
		c->txn->keys |= 1u << random_below(chance, KEYS);
	if (!one_in(4)) {
		send_writes(c);
		return;
	}
	add_command(&a, "WATCH", keys[c->txn->watched], NULL);
	add_command(&a, "STRLEN", keys[c->txn->watched], NULL);
	c->reads = true;
	c->replies = 2;
	send_all(c, &a);
}

static enum fate
fate_of(const struct transaction *txn, struct slice reply)
{
	const bool bare = is_bare(txn);

	if (slice_is(reply, "*-1\r\n"))
		return REFUSED;
	if (reply.ptr[0] != '-')
		return APPLIED;
	cr_assert(faults, "%.*s", (int)reply.len, reply.ptr);
	return bare || slice_take_prefix(&reply, "-ERR interrupted") ? UNKNOWN : REFUSED;
}

static void
take_reply(struct client *c, struct slice reply)
{
	if (--c->replies > 0)
		return;
	if (c->reads) {
		c->txn->length = reply.ptr[0] == ':' ? strtol(reply.ptr + 1, NULL, 10) : LONG_MAX;
		send_writes(c);
		return;
	}
	c->txn->fate = fate_of(c->txn, reply);
	c->txn = NULL;
}

static void
reconnect(struct client *c)
{
	if (c->txn != NULL)
		c->txn->fate = c->reads ? REFUSED : faults ? UNKNOWN : LEFT;
	c->txn = NULL;
	talk_hang_up(c->s);
	c->s->c = machine_conn(talk_machine(t, c->node));
}

static void
client_turn(struct client *c)
{
	struct answer *got = &c->s->received;
	size_t size;

	if (t->ns.nodes[c->node].stands)
		return;
	while (got->len > 0 && (size = reply_size(slice_of(got->bytes, got->len))) > 0) {
		take_reply(c, slice_of(got->bytes, size));
		memmove(got->bytes, got->bytes + size, got->len -= size);
	}
	if (c->txn != NULL && one_in(faults ? 1000 : 150))
		reconnect(c);
	if (c->txn == NULL && begun < TXNS && one_in(3))
		begin(c);
}

/* ---------------------------------------------------------------- faults */

static void
mend(void)
{
	for (unsigned i = 0; i < NODES; i++)
		for (unsigned j = 0; j < NODES; j++)
			if (i != j && !t->ns.nodes[i].stands && !t->ns.nodes[j].stands &&
			    link_conn(link_to(node_worker(&t->ns, i), j)) == NULL)
				nodes_link(&t->ns, i, j);
}

static void
set_standing(unsigned node, enum cluster_standing standing)
{
	struct worker *w = node_worker(&t->ns, node);

	if (w->cluster->standing == standing)
		return;
	w->cluster->standing = standing;
	w->cluster->lapsed = link_now(w);
	forward_on_standing(w);
}

/* Links break, nodes pause for up to twice the peer timeout, and primaries lose their lease. */
static void
disturb(bool more)
{
	struct wire *wire = &t->ns.wires[random_below(chance, t->ns.wire_count)];
	const unsigned node = (unsigned)random_below(chance, NODES);

	if (more && one_in(60) && wire->from != NULL && !is_still(&t->ns, wire->from)) {
		conn_free(&wire->from);
		wires_look(&t->ns);
	}
	if (more && one_in(600))
		t->ns.nodes[node].stands = true;
	else if (one_in(30))
		t->ns.nodes[node].stands = false;
	if (more && one_in(200))
		set_standing(node, CLUSTER_WAITS);
	else if (one_in(3))
		set_standing(node, CLUSTER_ANSWERS);
	if (t->ns.nodes[node].stands)
		nodes_turn(&t->ns, 20);
	if (one_in(5))
		mend();
}

/* ---------------------------------------------------------------- the check */

static unsigned orders[KEYS][TXNS], lengths[KEYS];

static void
read_key(unsigned i)
{
	struct store *st = talk_machine(t, i % NODES)->server.store;
	const struct store_key key = store_key(st, keys[i], strlen(keys[i]));
	struct store_entry entry;

	cr_assert(store_admit(st, &key), "key %u is still locked", i);
	store_enter(st, &key, &entry);
	lengths[i] = entry.found ? entry.view.size / DIGITS : 0;
	for (unsigned n = 0; n < lengths[i]; n++) {
		char digits[DIGITS + 1] = "";
		struct transaction *txn;

		memcpy(digits, entry.view.value + (size_t)n * DIGITS, DIGITS);
		txn = &txns[orders[i][n] = (unsigned)strtoul(digits, NULL, 10)];
		cr_assert(!(txn->found & 1u << i), "%s was applied twice", digits);
		txn->found |= 1u << i;
		if (txn->watched == i && txn->length >= 0 && txn->length != LONG_MAX)
			cr_assert_eq(
			    txn->length, (long)n * DIGITS, "%s has missed a change", digits);
	}
	store_leave(&entry);
	store_dismiss(st);
}

/* Takes off the transactions that are first in all of their keys, until none is left. */
static void
check_order(void)
{
	unsigned at[KEYS] = {0};

	for (bool progress = true; progress;) {
		progress = false;
		for (unsigned i = 0; i < KEYS; i++) {
			const unsigned number = orders[i][at[i] < lengths[i] ? at[i] : 0];
			unsigned first = 0;

			for (unsigned j = 0; j < KEYS && at[i] < lengths[i]; j++)
				first |=
				    (unsigned)(at[j] < lengths[j] && orders[j][at[j]] == number)
				    << j;
			if (first == 0 || first != txns[number].found)
				continue;
			for (unsigned j = 0; j < KEYS; j++)
				at[j] += first >> j & 1;
			progress = true;
		}
	}
	cr_assert_arr_eq(at, lengths, sizeof(at), "the keys disagree on the order");
}

static void
check(unsigned fates[UNKNOWN + 1])
{
	for (unsigned i = 0; i < KEYS; i++)
		read_key(i);
	for (unsigned n = 0; n < TXNS; n++) {
		const struct transaction *txn = &txns[n];
		const bool all = txn->found == txn->keys, none = txn->found == 0;

		cr_assert(txn->fate == UNKNOWN || (txn->fate == APPLIED && all) ||
			(txn->fate == REFUSED && none) || (txn->fate == LEFT && (all || none)),
		    "transaction %u with fate %d is in the keys %x of %x", n, txn->fate, txn->found,
		    txn->keys);
		fates[txn->fate]++;
	}
	check_order();
}

/* ---------------------------------------------------------------- runs */

static bool
is_busy(const struct client *clients)
{
	bool busy = begun < TXNS;

	for (unsigned i = 0; i < CLIENTS; i++)
		busy |= clients[i].txn != NULL;
	for (unsigned i = 0; i < NODES; i++)
		busy |= txn_is_busy(node_worker(&t->ns, i)) || t->ns.nodes[i].stands;
	return busy;
}

static void
run(struct random_state *r, unsigned fates[UNKNOWN + 1])
{
	struct client clients[CLIENTS];

	t = talk_new(NODES);
	t->ns.r = *r;
	chance = &t->ns.r;
	begun = 0;
	for (unsigned i = 0; i < KEYS; i++)
		(void)talk_key_of(t, i % NODES, (const char[]){(char)('a' + i), 0}, keys[i]);
	for (unsigned i = 0; i < CLIENTS; i++)
		clients[i] = (struct client){.s = talk_client(t, i % NODES), .node = i % NODES};
	for (unsigned turn = 0, quiet = 0; quiet < 50; turn++) {
		cr_assert(turn < 1000000, "the transactions do not end");
		for (unsigned i = 0; i < CLIENTS; i++)
			client_turn(&clients[i]);
		if (faults)
			disturb(begun < TXNS);
		talk_turn(t);
		quiet = is_busy(clients) ? 0 : quiet + 1;
	}
	check(fates);
	*r = t->ns.r;
	talk_free(t);
}

static void
runs(bool with_faults)
{
	const char *given = getenv("RUNS");
	const unsigned count = given != NULL ? (unsigned)strtoul(given, NULL, 10) : 3;
	unsigned fates[UNKNOWN + 1] = {0};
	struct random_state r;

	random_init(&r);
	(void)fflush(stdout);
	faults = with_faults;
	for (unsigned i = 0; i < count; i++)
		run(&r, fates);
	printf("%u applied, %u refused, %u left, %u unknown\n", fates[APPLIED], fates[REFUSED],
	    fates[LEFT], fates[UNKNOWN]);
	cr_assert(fates[APPLIED] > count * TXNS / 8);
}

Test(transfers, while_all_nodes_answer)
{
	runs(false);
}

Test(transfers, with_faults)
{
	runs(true);
}
