/* server/resp/program/context.c: what the programs of a transaction, and of a worker, share.
 *
 *	a guest's first step   [reach 1][transport 1][port 2][address 16][flags 1]
 *	                       [tracking tokens 16], and with STEP_HAS_REPORTER [reporter 8]
 *	                       [size 4][user name], and [size 4][prefix] for each
 *	                       [0 4][user.rules], if there are any; release 0.3.0 refuses that
 */
#include <endian.h>
#include <stdlib.h>

#include "server/core/compat.h"
#include "server/core/logins.h"
#include "server/resp/program/frame.h"
#include "server/resp/script/vm.h"
#include "server/resp/slots/local.h"

#define STEP_HEAD 37u

/* Release 0.3.0 takes any flag for the first. */
enum { STEP_IS_CONVOY = 1, STEP_HAS_REPORTER = 2, STEP_SELECTS_IN_BLOCK = 4 };

static bool
read_names(struct program_context *x)
{
	struct slice names = buffer_bytes(&x->names), prefix;

	x->user.name.len = x->prefixes.len = 0;
	(void)slice_take_counted(&names, &x->user.name);
	x->user.rules = SLICE_LITERAL("");
	while (slice_take_counted(&names, &prefix)) {
		if (prefix.len == 0) {
			x->user.rules = names;
			names.len = 0;
			break;
		}
		buffer_append(&x->prefixes, slice_of((const char *)&prefix, sizeof(prefix)));
	}
	x->user.prefixes = (void *)x->prefixes.data;
	x->user.prefix_count = (unsigned)(x->prefixes.len / sizeof(prefix));
	return !x->names.failed && !x->prefixes.failed && names.len == 0 &&
	    x->user.name.len <= USER_TEXT_MAX;
}

static void
append_rules(struct buffer *names, struct slice rules)
{
	if (rules.len == 0)
		return;
	buffer_append_counted(names, SLICE_LITERAL(""));
	buffer_append(names, rules);
}

bool
program_worker_init(struct worker *w)
{
	return w->programs != NULL || (w->programs = calloc(1, sizeof(*w->programs))) != NULL;
}

bool
program_context_init(struct program_context *x, struct conn *c, struct txn *t)
{
	const struct user *user = conn_user(c);
	struct worker *w = c->worker;

	txn_make_interactive(t);
	if (!program_worker_init(w))
		return false;
	x->worker = w;
	x->txn = t;
	x->for_sidecar = c->inner && conn_front(c)->for_sidecar;
	x->client = c->endpoint;
	x->reporter = local_reporter(c);
	x->effort = progress_count;
	LIST_INSERT_HEAD(&w->programs->contexts, x, entry);
	if (user == NULL)
		return true;
	x->user.groups = user->groups;
	buffer_append_counted(&x->names, user->name);
	for (unsigned i = 0; i < user->prefix_count; i++)
		buffer_append_counted(&x->names, user->prefixes[i]);
	append_rules(&x->names, user->rules);
	return read_names(x);
}

void
program_context_fini(struct program_context *x)
{
	if (x->worker == NULL)
		return;
	LIST_REMOVE(x, entry);
	if (unlikely(x->split != NULL))
		split_write_free(&x->split);
	buffer_fini(&x->monitored);
	buffer_fini(&x->names);
	buffer_fini(&x->prefixes);
}

void
program_context_add_step(const struct program_context *x)
{
	const uint64_t tokens[] = {htole64(x->tokens.reader), htole64(x->tokens.writer)};
	char why[COMPAT_WHY_MAX];
	const bool has_reporter =
	    x->reporter != SURVEY_ALL_KEYS && compat_permits_frames_0_4(x->worker, why);
	const uint64_t reporter = htole64(x->reporter);
	const size_t head = STEP_HEAD + (has_reporter ? sizeof(reporter) : 0);
	char *p = txn_add_step(x->txn, 0, head + x->names.len, true);

	if (p == NULL)
		return;
	p[0] = (char)txn_reach(x->txn);
	p[1] = (char)x->client.transport;
	p[2] = (char)x->client.port;
	p[3] = (char)(x->client.port >> 8);
	memcpy(p + 4, x->client.address, sizeof(x->client.address));
	p[20] =
	    (char)((x->is_convoy ? STEP_IS_CONVOY : 0) | (has_reporter ? STEP_HAS_REPORTER : 0) |
		(x->selects_in_block ? STEP_SELECTS_IN_BLOCK : 0));
	memcpy(p + 21, tokens, sizeof(tokens));
	memcpy(p + STEP_HEAD, &reporter, head - STEP_HEAD);
	memcpy(p + head, buffer_bytes(&x->names).ptr, x->names.len);
}

static void
append_prefixes_within(struct buffer *names, const struct user *user, const struct user *other)
{
	for (unsigned i = 0; i < user->prefix_count; i++)
		if (user_has_key(other, user->prefixes[i]))
			buffer_append_counted(names, user->prefixes[i]);
}

/* Limits the user of X to the keys and commands that OTHER has too. Two different sets of rules
 * leave nothing. */
static bool
intersect(struct program_context *x, const struct user *other)
{
	const struct slice rules = x->user.rules.len > 0 ? x->user.rules : other->rules;
	const bool has_prefixes = x->user.prefix_count > 0 || other->prefix_count > 0;
	const bool rules_differ = other->rules.len > 0 && !slice_equal(rules, other->rules);
	struct buffer names = {0};

	if (x->user.prefix_count == 0) /* new prefixes must not grant user_lists_own_keys */
		x->user.groups |= USER_NO_BCAST;
	buffer_append_counted(&names, x->user.name);
	append_prefixes_within(&names, &x->user, other);
	append_prefixes_within(&names, other, &x->user);
	append_rules(&names, rules);
	buffer_fini(&x->names);
	x->names = names;
	if (!read_names(x))
		return false;
	if (rules_differ || (has_prefixes && x->user.prefix_count == 0)) /* none means all keys */
		x->user.groups = 0;
	return true;
}

/* A sidecar does not see the commands of a script, so this node enforces the sidecar's prefixes. */
static bool
narrow_user(struct program_context *x, struct slice names)
{
	struct program_context guest = {0};
	bool good;

	buffer_append(&guest.names, names);
	good = read_names(&guest) &&
	    ((guest.user.prefix_count == 0 && guest.user.rules.len == 0) ||
		intersect(x, &guest.user));
	buffer_fini(&guest.names);
	buffer_fini(&guest.prefixes);
	return good;
}

bool
program_context_take_step(struct program_context *x, struct slice step, unsigned db)
{
	const unsigned char *p = (const unsigned char *)step.ptr;

	if (x->worker == NULL || step.len < STEP_HEAD || p[0] > TXN_WIDE || p[1] > ENDPOINT_UNIX)
		return false;
	txn_open(x->txn, (enum txn_reach)p[0], db);
	x->client.transport = p[1];
	x->client.port = (uint16_t)(p[2] | p[3] << 8);
	memcpy(x->client.address, p + 4, sizeof(x->client.address));
	x->is_convoy = p[20] & STEP_IS_CONVOY;
	x->selects_in_block = p[20] & STEP_SELECTS_IN_BLOCK;
	slice_advance(&step, 21);
	(void)slice_take_u64(&step, &x->tokens.reader);
	(void)slice_take_u64(&step, &x->tokens.writer);
	if ((p[20] & STEP_HAS_REPORTER) && !slice_take_u64(&step, &x->reporter))
		return false;
	if (x->for_sidecar)
		return narrow_user(x, step);
	x->names.len = 0;
	buffer_append(&x->names, step);
	return read_names(x);
}

/* All clients have gone, so the transactions that are left free themselves when they end. */
void
program_worker_fini(struct worker *w)
{
	struct program_worker *pw = w->programs;
	struct program_frame *f;

	if (pw == NULL)
		return;
	while (!LIST_EMPTY(&pw->contexts))
		txn_cut_off(LIST_FIRST(&pw->contexts)->txn);
	while ((f = pw->spare) != NULL) {
		pw->spare = f->child;
		frame_free(&f);
	}
	plan_free_spares(pw);
	script_memo_clear(&pw->memo);
	vm_worker_fini(w);
	free(pw);
	w->programs = NULL;
}
