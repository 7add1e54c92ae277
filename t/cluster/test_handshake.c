/* t/cluster/test_handshake.c: two ends of a handshake in one process, with good and bad bytes between them. */
#include <endian.h>
#include <stdint.h>
#include <string.h>

#include "cluster/frame.h"
#include "cluster/handshake.h"
#include "cluster/sidecar_secret.h"
#include "t/lib/random.h"
#include "t/lib/unit.h"

#define SECRET SLICE_LITERAL("sixteen bytes and more")

struct pair {
	struct handshake a, b; /* asks, answers */
	enum refusal a_judges, b_judges;
	size_t flip;    /* which byte of all that is said is changed; SIZE_MAX = none */
	size_t said;    /* bytes so far */
	size_t by_b;    /* bytes that the answerer has said */
	unsigned asked; /* how often a judge was asked */
};

static enum refusal
judge_a(void *context, const struct hello *theirs)
{
	struct pair *p = context;

	assert_true(theirs->node_id == 2);
	p->asked++;
	return p->a_judges;
}

static enum refusal
judge_b(void *context, const struct hello *theirs)
{
	struct pair *p = context;

	assert_true(theirs->node_id == 1);
	p->asked++;
	return p->b_judges;
}

static void
begin(struct pair *p, struct slice secret_a, struct slice secret_b)
{
	unsigned char nonce[HANDSHAKE_NONCE] = {1};

	memset(p, 0, sizeof(*p));
	p->flip = SIZE_MAX;
	p->a = (struct handshake){.secret = secret_a,
	    .mine =
		{.cluster = "cluster", .node_id = 1, .incarnation = 11, .epoch = 3, .version = 77},
	    .judge = judge_a,
	    .context = p,
	    .asks = true};
	p->b = (struct handshake){.secret = secret_b,
	    .mine = {.cluster = "cluster", .node_id = 2, .incarnation = 22, .flushed = 66},
	    .judge = judge_b,
	    .context = p};
	handshake_begin(&p->a, nonce);
	nonce[0] = 2;
	handshake_begin(&p->b, nonce);
}

/* Moves the output of FROM to TO; false where there was none. */
static bool
move(struct pair *p, struct handshake *from, struct handshake *to)
{
	struct slice out = handshake_output(from);
	unsigned char bytes[1024];
	size_t at = 0;

	assert_true(out.len <= sizeof(bytes));
	if (out.len == 0)
		return false;
	memcpy(bytes, out.ptr, out.len);
	if (from == &p->b)
		p->by_b += out.len;
	if (p->flip >= p->said && p->flip < p->said + out.len)
		bytes[p->flip - p->said] ^= 4;
	p->said += out.len;
	while (handshake_wants(to) > 0 && out.len - at >= handshake_wants(to)) {
		size_t n = handshake_wants(to);

		handshake_take(to, bytes + at);
		at += n;
	}
	return true;
}

static void
talk(struct pair *p)
{
	while ((int)move(p, &p->a, &p->b) | move(p, &p->b, &p->a))
		;
	if (p->a.state != HANDSHAKE_GOING)
		handshake_closed(&p->b);
	if (p->b.state != HANDSHAKE_GOING)
		handshake_closed(&p->a);
}

static void
friends_meet(void **state)
{
	struct pair p;

	(void)state;
	begin(&p, SECRET, SECRET);
	talk(&p);
	assert_int_equal(p.a.state, HANDSHAKE_DONE);
	assert_int_equal(p.b.state, HANDSHAKE_DONE);
	assert_true(p.a.key_out == p.b.key_in && p.a.key_in == p.b.key_out);
	assert_true(p.a.key_out != p.a.key_in);
	assert_true(p.a.theirs.incarnation == 22 && p.a.theirs.flushed == 66);
	assert_true(
	    p.b.theirs.incarnation == 11 && p.b.theirs.version == 77 && p.b.theirs.epoch == 3);
}

static void
identities_are_exchanged(void **state)
{
	struct pair p;
	const struct identity_claim *a = &p.b.theirs.identity, *b = &p.a.theirs.identity;

	(void)state;
	begin(&p, SECRET, SECRET);
	p.a.mine.identity = (struct identity_claim){.number = UINT64_MAX, .is_binding = true};
	p.b.mine.identity = (struct identity_claim){.number = 3, .has_quorum = true};
	talk(&p);
	assert_true(a->number == UINT64_MAX && a->is_binding && !a->has_quorum);
	assert_true(b->number == 3 && !b->is_binding && b->has_quorum);
	assert_true(identity_conflicts(a, b) && identity_conflicts(b, a));
	assert_false(identity_conflicts(a, a));
	assert_false(identity_conflicts(a, &(struct identity_claim){.number = 3}));
	assert_false(
	    identity_conflicts(b, &(struct identity_claim){.number = 5, .has_quorum = true}));
}

static void
the_sidecar_secret_proves_one_role(void **state)
{
	const unsigned char nonce[HANDSHAKE_NONCE] = {1};
	char bytes[SIDECAR_SECRET_LEN];
	const struct slice derived = {bytes, sizeof(bytes)};
	struct pair p;

	(void)state;
	assert_true(sidecar_secret_derive(SECRET, bytes));
	for (unsigned role = HANDSHAKE_PEER; role <= HANDSHAKE_SIDECAR; role++) {
		begin(&p, derived, SECRET);
		p.a.mine.role = (uint8_t)role;
		handshake_begin(&p.a, nonce);
		talk(&p);
		assert_int_equal(
		    p.b.state, role == HANDSHAKE_SIDECAR ? HANDSHAKE_DONE : HANDSHAKE_FAILED);
	}
	begin(&p, SECRET, derived);
	talk(&p);
	assert_int_equal(p.a.state, HANDSHAKE_FAILED);
}

/* The answerer takes any of its secrets, and answers by that one. */
static void
every_known_secret_is_taken(void **state)
{
	const struct slice others[] = {
	    SLICE_LITERAL("the former secret"), SLICE_LITERAL("what it is on other nodes")};
	const struct slice asked[] = {
	    SECRET, others[0], others[1], SLICE_LITERAL("an unknown secret")};
	struct pair p;

	(void)state;
	for (size_t i = 0; i < 4; i++) {
		begin(&p, asked[i], SECRET);
		p.b.others = others;
		p.b.other_count = 2;
		talk(&p);
		assert_int_equal(p.a.state, i < 3 ? HANDSHAKE_DONE : HANDSHAKE_FAILED);
		assert_int_equal(p.b.state, i < 3 ? HANDSHAKE_DONE : HANDSHAKE_FAILED);
		assert_true(p.a.key_out == p.b.key_in && p.a.key_in == p.b.key_out);
	}
	assert_int_equal(p.b.refusal, REFUSAL_SECRET);
}

/* The answerer sends nothing behind its GREET, and calls no judge. */
static void
strangers_learn_nothing(void **state)
{
	struct pair p;

	(void)state;
	begin(&p, SLICE_LITERAL("another secret, longer"), SECRET);
	talk(&p);
	assert_int_equal(p.b.state, HANDSHAKE_FAILED);
	assert_int_equal(p.b.refusal, REFUSAL_SECRET);
	assert_int_equal(p.a.state, HANDSHAKE_FAILED);
	assert_int_equal(p.a.refusal, REFUSAL_SECRET);
	assert_true(p.a.by_them && !p.b.by_them);
	assert_int_equal(p.by_b, HANDSHAKE_GREET);
	assert_int_equal(p.asked, 0);
}

static void
garbage_is_met_with_silence(void **state)
{
	unsigned char bytes[HANDSHAKE_GREET] = "GET / HTTP/1.1\r\n";
	struct pair p;

	(void)state;
	begin(&p, SECRET, SECRET);
	handshake_take(&p.b, bytes);
	assert_int_equal(p.b.state, HANDSHAKE_FAILED);
	assert_int_equal(p.b.refusal, REFUSAL_NOT_A_NODE);
	assert_int_equal(handshake_output(&p.b).len, 0);
}

static void
refusals_are_told(void **state)
{
	struct pair p;

	(void)state;
	for (unsigned why = REFUSAL_CLUSTER; why < REFUSALS; why++) {
		begin(&p, SECRET, SECRET);
		p.b_judges = (enum refusal)why;
		talk(&p);
		assert_true(p.a.state == HANDSHAKE_FAILED && p.a.by_them);
		assert_true(p.b.state == HANDSHAKE_FAILED && !p.b.by_them);
		assert_int_equal(p.a.refusal, why);
		assert_int_equal(p.b.refusal, why);

		begin(&p, SECRET, SECRET);
		p.a_judges = (enum refusal)why;
		talk(&p);
		assert_true(p.a.state == HANDSHAKE_FAILED && !p.a.by_them);
		assert_true(p.b.state == HANDSHAKE_FAILED && p.b.by_them);
		assert_int_equal(p.b.refusal, why);
	}
	begin(&p, SECRET, SECRET);
	p.a.mine.cluster[0] ^= 1;
	talk(&p);
	assert_int_equal(p.a.refusal, REFUSAL_CLUSTER);
	assert_int_equal(p.b.refusal, REFUSAL_CLUSTER);
	assert_int_equal(p.asked, 0);
}

static void
versions_are_compared(void **state)
{
	struct pair p;

	(void)state;
	begin(&p, SECRET, SECRET);
	p.flip = 8; /* the version in the asker's greeting */
	talk(&p);
	assert_int_equal(p.b.state, HANDSHAKE_FAILED);
	assert_int_equal(p.b.refusal, REFUSAL_PROTOCOL);
}

/* From now on H, which has said nothing yet, speaks frames up to the version HIGHEST. */
static void
speak_up_to(struct handshake *h, uint32_t highest)
{
	const size_t at = 12; /* in a greeting */

	highest = htole32(highest);
	memcpy(h->out + at, &highest, sizeof(highest));
	memcpy(h->transcript + at, &highest, sizeof(highest));
}

/* Both ends take the highest version that both know; a node of version 0.1.0 says 0. */
static void
the_lower_version_holds(void **state)
{
	static const struct {
		uint32_t said, taken;
	} cases[] = {
	    {0, FRAME_VERSION},
	    {1, FRAME_VERSION},
	    {FRAME_VERSION, FRAME_VERSION},
	    {FRAME_VERSION_MAX, FRAME_VERSION_MAX},
	    {FRAME_VERSION_MAX + 1, FRAME_VERSION_MAX},
	    {UINT32_MAX, FRAME_VERSION_MAX},
	};

	(void)state;
	assert_true(FRAME_VERSION < FRAME_VERSION_MAX);
	for (size_t i = 0; i < 2 * sizeof(cases) / sizeof(cases[0]); i++) {
		struct pair p;
		struct handshake *other = i % 2 ? &p.a : &p.b;

		begin(&p, SECRET, SECRET);
		speak_up_to(other, cases[i / 2].said);
		talk(&p);
		assert_int_equal(p.a.state, HANDSHAKE_DONE);
		assert_int_equal(p.b.state, HANDSHAKE_DONE);
		assert_int_equal((other == &p.a ? &p.b : &p.a)->version, cases[i / 2].taken);
	}
}

/* With any byte changed on the way, the two ends never both finish with the same keys. */
static void
every_changed_byte_is_seen(void **state)
{
	struct pair p;
	size_t all;

	(void)state;
	begin(&p, SECRET, SECRET);
	talk(&p);
	all = p.said;
	for (size_t i = 0; i < all; i++) {
		begin(&p, SECRET, SECRET);
		p.flip = i;
		talk(&p);
		if (p.a.state == HANDSHAKE_DONE && p.b.state == HANDSHAKE_DONE)
			fail_msg("byte %zu may be anything", i);
	}
}

/* Messages of one handshake are no proof in the next. */
static void
proofs_are_not_repeated(void **state)
{
	unsigned char nonce[HANDSHAKE_NONCE] = {9};
	unsigned char first[HANDSHAKE_GREET], second[HANDSHAKE_PROVE];
	struct pair p;
	struct slice out;

	(void)state;
	begin(&p, SECRET, SECRET);
	out = handshake_output(&p.a);
	memcpy(first, out.ptr, sizeof(first));
	handshake_take(&p.b, first);
	out = handshake_output(&p.b);
	handshake_take(&p.a, (const unsigned char *)out.ptr);
	out = handshake_output(&p.a);
	memcpy(second, out.ptr, sizeof(second));

	handshake_begin(&p.b, nonce);
	handshake_take(&p.b, first);
	(void)handshake_output(&p.b);
	handshake_take(&p.b, second);
	assert_int_equal(p.b.state, HANDSHAKE_FAILED);
	assert_int_equal(p.b.refusal, REFUSAL_SECRET);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(friends_meet),
	    cmocka_unit_test(identities_are_exchanged),
	    cmocka_unit_test(every_known_secret_is_taken),
	    cmocka_unit_test(the_sidecar_secret_proves_one_role),
	    cmocka_unit_test(strangers_learn_nothing),
	    cmocka_unit_test(garbage_is_met_with_silence),
	    cmocka_unit_test(refusals_are_told),
	    cmocka_unit_test(versions_are_compared),
	    cmocka_unit_test(the_lower_version_holds),
	    cmocka_unit_test(every_changed_byte_is_seen),
	    cmocka_unit_test(proofs_are_not_repeated),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
