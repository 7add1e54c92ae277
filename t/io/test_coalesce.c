/* t/io/test_coalesce.c: which output a busy worker holds, and for how long. */
#include <criterion/criterion.h>

#include "server/io/coalesce.h"
#include "t/lib/machine.h"

static struct machine machine;
static struct conn *clients[COALESCE_CLIENTS], *peer;
static uint64_t now;

static uint64_t
read_clock(void)
{
	return now;
}

static struct coalesce co = {.clock = read_clock};

static void
add_output(struct conn *c, size_t bytes)
{
	char *p = outq_reserve(&c->out, &c->worker->source, bytes);

	cr_assert_not_null(p);
	memset(p, 'x', bytes);
	outq_commit(&c->out, p + bytes);
	worker_queue_turn(c->worker, c);
}

/* One more reply makes the worker busy. */
static void
set_up(void)
{
	machine_init(&machine, 8u << 20);
	for (unsigned i = 0; i < COALESCE_CLIENTS; i++)
		clients[i] = machine_conn(&machine);
	for (unsigned i = 1; i < COALESCE_CLIENTS; i++)
		add_output(clients[i], 1);
	peer = machine_conn(&machine);
	peer->linked = peer->unthrottled = true;
	add_output(peer, 1);
}

static void
tear_down(void)
{
	peer->linked = false;
	conn_free(&peer);
	for (unsigned i = 0; i < COALESCE_CLIENTS; i++)
		conn_free(&clients[i]);
	machine_fini(&machine);
}

static bool
next_turn_holds(void)
{
	coalesce_decide(&co, machine.worker);
	return coalesce_holds(&co, peer);
}

TestSuite(coalesce, .init = set_up, .fini = tear_down);

Test(coalesce, needs_several_replies)
{
	worker_queue_turn(machine.worker, clients[0]);
	cr_assert(!next_turn_holds());
	add_output(clients[0], 1);
	cr_assert(next_turn_holds());
}

Test(coalesce, holds_no_reply)
{
	add_output(clients[0], 1);
	cr_assert(next_turn_holds());
	cr_assert(!coalesce_holds(&co, clients[0]));
	peer->unthrottled = false;
	cr_assert(!coalesce_holds(&co, peer));
}

Test(coalesce, ends_at_each_limit)
{
	add_output(clients[0], 1);
	for (unsigned i = 0; i < COALESCE_TURNS; i++)
		cr_assert(next_turn_holds());
	cr_assert(!next_turn_holds());

	cr_assert(next_turn_holds());
	now += COALESCE_US;
	cr_assert(!next_turn_holds());

	cr_assert(next_turn_holds());
	add_output(peer, COALESCE_BYTES);
	cr_assert(!next_turn_holds());
}
