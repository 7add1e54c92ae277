/* t/agreement/search_agreement.c: votes and leases in every order of events: two nodes never own one key, no epoch has two
 * maps. */
#include "cluster/agreement/rules.h"
#include "t/agreement/search.h"
#include "t/agreement/search_world.h"

/* ---------------------------------------------------------------- what must never be */

static const char *
judge_key(const struct world *s, unsigned k)
{
	unsigned answers = who_answers(s, k);

	for (unsigned x = 0; x < is.nodes; x++)
		for (unsigned y = 0; y < is.nodes; y++) {
			unsigned m = s->nodes[x].map, n = s->nodes[y].map;

			if (x == y || !(answers >> x & 1) || !(answers >> y & 1) ||
			    maps[m].roles[k].owner != x)
				continue;
			if (maps[n].roles[k].owner == y)
				return "a key has two owners";
			if (epoch_of(n) < epoch_of(m) && maps[n].roles[k].copy == y &&
			    maps[m].roles[k].copy != y)
				return "a node answers reads that is no copy any more";
		}
	return NULL;
}

/* Whether the map M is N, or was decided behind it. */
static bool
follows(unsigned m, unsigned n)
{
	while (epoch_of(m) > epoch_of(n))
		m = maps[m].behind;
	return m == n;
}

static const char *
judge(const struct world *s)
{
	const char *wrong = s->broken ? "an epoch has two maps" : NULL;

	for (unsigned x = 0; is.founds && x < is.nodes; x++)
		for (unsigned y = 0; y < x; y++) {
			unsigned m = s->nodes[x].file.map, n = s->nodes[y].file.map;

			if (!follows(m, n) && !follows(n, m))
				wrong = "two nodes know different maps of one epoch";
		}
	for (unsigned k = 0; wrong == NULL && k < is.keys; k++)
		wrong = judge_key(s, k);
	return wrong;
}

static const char *
agreement(const void *state)
{
	const struct world *s = state;
	const char *wrong = judge(s);
	struct world t = *s;

	if (wrong == NULL && is.calm)
		wrong = judge_calm(s);
	if (wrong == NULL && is.writes > 0)
		wrong = judge_clients(s);
	if (wrong != NULL)
		return wrong;
	pass_time(&t);
	search_next(&t, "a tick passes", 0, 0, 0);
	step_leases(s);
	step_votes(s);
	return NULL;
}

/* ---------------------------------------------------------------- cases */

static void
try_from(const struct world *first, const char *name, uint64_t amount, unsigned length,
    const int *needed)
{
	const struct search_case c = {.name = name,
	    .model = agreement,
	    .first = first,
	    .size = sizeof(*first),
	    .amount = amount,
	    .length = length,
	    .needed = needed};

	search_try(&c);
}

static void
try(const char *name, uint64_t amount, unsigned length, const int *needed)
{
	struct world first = world_begin((1u << is.nodes) - 1, 7);

	try_from(&first, name, amount, length, needed);
}

static const int none[] = {-1};

/* One decision by three voters, in all orders. */
static void
try_one_decision(void)
{
	static const struct wish any[] = {{ANY, 6, SAME}, {ANY, 5, SAME}, {0}};
	static const struct wish without_owner[] = {{ANY, 6, SAME}, {0}};
	static const int votes[] = {RULE_PROMISE, RULE_BOUND, -1};
	static const int fence[] = {RULE_FENCE, RULE_STOP, -1};
	static const int start[] = {RULE_SILENT_START, -1};
	static const int blank[] = {RULE_NAMED, -1}, late[] = {RULE_ASKED, -1},
			 disk[] = {RULE_FENCE_AGAIN, -1};

	is = (struct limits){.nodes = 3, .epochs = 1, .ballots = 2, .lease = 1, .wishes = any};
	try("votes alone: 3 voters, 2 ballots for 2 maps", 200000, 0, votes);
	is.blanks = 1;
	is.openers = 4;
	try("votes alone: one voter loses its file", 200000, 0, blank);
	is.blanks = 0;
	is.openers = 6;
	is.keys = 1;
	is.wishes = without_owner;
	is.releases = true;
	try("3 voters, 2 ballots for a map without the owner", 400000, 0, fence);
	is.releases = false;
	is.openers = 0;
	is.ballots = 1;
	is.deaths = true;
	try("processes end, and their keepers say so", 200000, 0, none);
	is.deaths = false;
	is.restarts = true;
	try("voters start anew", 200000, 0, start);
	is.restarts = false;
	is.late = true;
	try("answers are late", 200000, 0, late);
	is.late = false;
	is.restarts = true;
	is.failures = 1;
	try("a write fails", 200000, 0, disk);
}

/* The first owner of a key returns, and the first copy goes to another node. */
static void
try_return(void)
{
	static const struct wish all[] = {{ANY, 7, SAME}, {0}};
	static const int copies[] = {RULE_FENCE_COPY, -1};
	struct world first;

	is = (struct limits){.nodes = 3,
	    .keys = 2,
	    .epochs = 1,
	    .ballots = 1,
	    .lease = 1,
	    .openers = 1,
	    .wishes = all};
	first = world_begin(6, 7);
	try_from(&first, "a first copy is another node", 500000, 0, copies);
}

/* What clients read and write while the voters take a node out: leases and items together. */
static void
try_item(void)
{
	static const struct wish one_away[] = {{ANY, 6, SAME}, {ANY, 5, SAME}, {ANY, 3, SAME}, {0}};
	static const int failover[] = {RULE_FENCE, -1};

	is = (struct limits){.nodes = 3,
	    .keys = 2,
	    .epochs = 1,
	    .ballots = 1,
	    .lease = 2,
	    .writes = 2,
	    .openers = 6,
	    .restarts = true,
	    .deaths = true,
	    .wishes = one_away};
	try("reads and writes while votes are taken", 10000, 80, failover);
}

/* Whatever three voters have done, the others go on when the owner fails. */
static void
try_to_go_on(void)
{
	static const struct wish lost[] = {{ANY, 7, RENEWED}, {ANY, 6, SAME}, {ANY, 5, SAME}, {0}};
	static const int barred[] = {RULE_BARRED, -1};

	is = (struct limits){.nodes = 3,
	    .keys = 1,
	    .epochs = 2,
	    .ballots = 2,
	    .lease = 2,
	    .blanks = 1,
	    .failures = 1,
	    .restarts = true,
	    .barred = true,
	    .calm = true,
	    .wishes = lost};
	try("the owner is gone for all but one: votes go on", 5000, 80, barred);
}

/* One of three voters is replaced: two of them have promised the ballot for that, or have voted. Then the owner is taken out. */
static void
try_replacement(void)
{
	static const struct wish replaced[] = {{1, 15, 0x0b}, {2, 14, SAME}, {0}};
	static const int silence[] = {RULE_SILENT_CHANGE, -1}, stop[] = {RULE_STOP_ALL, -1};
	struct ballot_state *ballot;
	struct world first;

	is = (struct limits){.nodes = 4,
	    .keys = 1,
	    .epochs = 2,
	    .ballots = 1,
	    .lease = 1,
	    .openers = 2,
	    .wishes = replaced};
	first = world_begin((1u << is.nodes) - 1, 7);
	ballot = &first.ballots[0][0];
	*ballot = (struct ballot_state){.opener = 2,
	    .behind = first.decided[0],
	    .proposal = find_map(first.decided[0], 15, 0x0b, 0),
	    .promised = {1, 1}};
	for (unsigned x = 0; x < 2; x++)
		first.nodes[x].file.promised = first.nodes[x].disk.promised = 1;
	try_from(&first, "one voter is replaced, then the owner is taken out", 500000, 0, silence);
	ballot->accepted = 3;
	first.decided[1] = ballot->proposal;
	for (unsigned x = 0; x < 2; x++)
		first.nodes[x].file.accepted = first.nodes[x].disk.accepted = 1;
	try_from(&first, "the same once the votes are there", 500000, 0, stop);
}

static void
try_more_decisions(void)
{
	static const struct wish one_away[] = {
	    {ANY, 7, SAME}, {ANY, 6, SAME}, {ANY, 5, SAME}, {ANY, 3, SAME}, {0}};
	static const struct wish grow[] = {{ANY, 30, SAME}, {ANY, 31, 0x1f}, {ANY, 31, 0x07},
	    {ANY, 31, 0x1c}, {ANY, 30, 0x1c}, {0}};
	static const struct wish lost[] = {
	    {ANY, 7, RENEWED}, {ANY, 6, RENEWED}, {ANY, 6, SAME}, {ANY, 5, SAME}, {0}};
	static const int fence[] = {RULE_FENCE, -1};

	is = (struct limits){.nodes = 3,
	    .keys = 2,
	    .epochs = 2,
	    .ballots = 2,
	    .lease = 2,
	    .failures = 2,
	    .releases = true,
	    .restarts = true,
	    .late = true,
	    .barred = true,
	    .deaths = true,
	    .wishes = one_away};
	try("2 keys, nodes leave and return, 2 decisions", 10000, 100, fence);
	is = (struct limits){.nodes = 5,
	    .keys = 1,
	    .epochs = 3,
	    .ballots = 2,
	    .lease = 2,
	    .barred = true,
	    .calm = true,
	    .wishes = grow};
	try("3 voters become 5, and these 3 others; 3 decisions", 5000, 120, none);
	is = (struct limits){.nodes = 3,
	    .keys = 1,
	    .epochs = 3,
	    .ballots = 2,
	    .lease = 1,
	    .blanks = 4,
	    .restarts = true,
	    .wishes = lost};
	try("voters lose their files and are replaced; 3 decisions", 10000, 120, none);
}

/* The first start, and what follows when a majority of the files is lost. */
static void
try_founding(void)
{
	static const struct wish first_start[] = {{1, 7, RENEWED}, {2, 6, SAME}, {0}};
	static const struct wish without_owner[] = {{1, 6, RENEWED}, {0}};
	static const struct wish any[] = {
	    {ANY, 7, RENEWED}, {ANY, 6, RENEWED}, {ANY, 5, SAME}, {0}};
	static const int leave[] = {RULE_LEAVE_LIST, RULE_ASK_FIRST, -1};
	static const int fence[] = {RULE_FENCE, -1};
	struct world first;

	is = (struct limits){.nodes = 3,
	    .keys = 1,
	    .epochs = 2,
	    .ballots = 1,
	    .lease = 1,
	    .blanks = 1,
	    .openers = 2,
	    .founds = true,
	    .wishes = first_start};
	first = world_begin(7, 0);
	try_from(&first, "a first start, then the owner is taken out", 200000, 0, leave);
	is = (struct limits){.nodes = 3,
	    .keys = 1,
	    .epochs = 1,
	    .ballots = 1,
	    .lease = 1,
	    .blanks = 2,
	    .openers = 1,
	    .founds = true,
	    .wishes = without_owner};
	first = world_begin((1u << is.nodes) - 1, 7);
	try_from(&first, "most files are lost while a node has a lease", 500000, 0, fence);
	is = (struct limits){.nodes = 3,
	    .keys = 1,
	    .epochs = 3,
	    .ballots = 2,
	    .lease = 1,
	    .blanks = 4,
	    .restarts = true,
	    .founds = true,
	    .barred = true,
	    .calm = true,
	    .wishes = any};
	first = world_begin(7, 0);
	try_from(&first, "3 nodes without disks found a cluster again and again", 5000, 120, none);
}

/* Two of three voters have voted for a map, and then lost their files, before the third one has counted. One more node
 * has no voter. */
static void
try_lost_votes(void)
{
	static const struct wish another[] = {{ANY, 15, RENEWED}, {0}};
	static const int count[] = {RULE_ALL_NODES, RULE_OWN_COUNT, RULE_OLD_COUNT, -1};
	struct world first;

	is = (struct limits){.nodes = 4,
	    .epochs = 1,
	    .ballots = 2,
	    .lease = 1,
	    .blanks = 1,
	    .openers = 2,
	    .founds = true,
	    .wishes = another};
	first = world_begin((1u << is.nodes) - 1, 7);
	first.ballots[0][0] = (struct ballot_state){.opener = 1,
	    .behind = first.decided[0],
	    .proposal = find_map(first.decided[0], 15, 7, 0),
	    .promised = {1, 1, 1},
	    .accepted = 6};
	first.nodes[0].file.promised = first.nodes[0].disk.promised = 1;
	for (unsigned x = 1; x < 3; x++) {
		first.nodes[x].voter += 4;
		first.nodes[x].map = 0;
		first.nodes[x].file = first.nodes[x].disk = (struct file){.map = first.decided[0]};
	}
	try_from(&first, "most files are lost while votes are counted", 500000, 0, count);
}

void
search_agreement(void)
{
	try_one_decision();
	try_replacement();
	try_more_decisions();
	try_return();
	try_item();
	try_to_go_on();
	try_founding();
	try_lost_votes();
	world_end();
}
