/* server/resp/acl/acl_rules.c: see acl.h. Most categories follow from the columns of a row. The lists
 * below have the commands for which Redis has decided otherwise. */
#include <assert.h>
#include <strings.h>

#include "auth/absent.h"
#include "proto/resp/table.h"
#include "server/command/authorize.h"
#include "server/command/command.h"
#include "server/resp/acl/acl.h"

/* clang-format off */
#define CATEGORIES(ONE)                                                                            \
	ONE(KEYSPACE, "keyspace") ONE(READ, "read") ONE(WRITE, "write") ONE(SET, "set")            \
	ONE(SORTED_SET, "sortedset") ONE(LIST, "list") ONE(HASH, "hash") ONE(STRING, "string")     \
	ONE(BITMAP, "bitmap") ONE(HYPERLOGLOG, "hyperloglog") ONE(GEO, "geo")                      \
	ONE(STREAM, "stream") ONE(PUBSUB, "pubsub") ONE(ADMIN, "admin") ONE(FAST, "fast")          \
	ONE(SLOW, "slow") ONE(BLOCKING, "blocking") ONE(DANGEROUS, "dangerous")                    \
	ONE(CONNECTION, "connection") ONE(TRANSACTION, "transaction") ONE(SCRIPTING, "scripting")

#define ONE(symbol, name) CATEGORY_##symbol,
enum { CATEGORIES(ONE) CATEGORY_COUNT };
#undef ONE
#define ONE(symbol, name) IN_##symbol = 1u << CATEGORY_##symbol,
enum { CATEGORIES(ONE) };
#undef ONE
#define ONE(symbol, name) "@" name,
static const char *const names[] = {CATEGORIES(ONE)};
#undef ONE
/* clang-format on */

static_assert(CATEGORY_COUNT == RESP_CATEGORIES, "the header has the number");

/* A name in a list also stands for its subcommands. Later rows override earlier ones. */
static const struct {
	uint32_t added, removed;
	const char *commands;
} exceptions[] = {
    {IN_ADMIN | IN_DANGEROUS, 0,
	"client|list client|no-evict config lastsave latency module monitor pfdebug pfselftest "
	"psync replconf role slowlog sync"},
    {IN_ADMIN | IN_DANGEROUS, 0, "cluster|count-failure-reports cluster|replicas cluster|slaves"},
    {IN_DANGEROUS, 0, "flushall flushdb flush_prefix info keys restore sort sort_ro swapdb"},
    {IN_KEYSPACE, 0, "dbsize flushall flushdb flush_prefix swapdb"},
    {IN_SET | IN_SORTED_SET | IN_LIST, IN_KEYSPACE, "sort sort_ro"},
    {IN_CONNECTION, IN_KEYSPACE, "asking command wait waitaof"},
    {IN_FAST, IN_SLOW, "swapdb"},
    {IN_SCRIPTING, IN_ADMIN | IN_DANGEROUS | IN_READ | IN_WRITE,
	"eval eval_ro evalsha evalsha_ro fcall fcall_ro function script"},
    {IN_WRITE, 0, "function|delete function|flush function|load function|restore"},
    {0, IN_READ, "watch"},
    {0, IN_ADMIN | IN_DANGEROUS | IN_PUBSUB,
	"config|help latency|help module|help pubsub|help slowlog|help"},
};

/* Commands of Redis and Valkey that a rule may name without a notice, unlike those of absent.h. */
#define OTHER_COMMANDS                                                                              \
	"client|capa client|import-source cluster "                                                 \
	"clusterscan commandlog config|rewrite debug failover hgetdel hgetex hsetex latency|graph " \
	"migrate module|load module|loadex module|unload pfdebug pfselftest psync "                 \
	"replconf replicaof restore-asking script|debug sentinel shutdown slaveof sync"

/* A permission applies in the other protocols if the user may run all of these commands. */
static const struct {
	unsigned permission;
	const char *commands;
} equivalents[] = {
    {USER_READ, "get mget pttl"},
    {USER_WRITE, "append decrby del expire incrby persist psetex set setex setnx"},
    {USER_FLUSH, "flushall flushdb"},
    {USER_DUMP, "dump keys scan slowlog|get"},
    {USER_WATCH, "monitor"},
    {USER_ADMINISTER, "bgsave client|kill config|resetstat config|set"},
    {USER_FOLLOW, "dump keys monitor"},
    {USER_INFO, "info"},
    {USER_SHUTDOWN, "shutdown"},
    {USER_PAUSE, "client|pause"},
};

/* Does not change after the start of the process. */
static uint32_t categories[RESP_OP_END];

/* Whether NAME is COMMAND, or the container of the subcommand COMMAND. */
static bool
covers(struct slice name, struct slice command)
{
	return command.len >= name.len && slice_equal(name, slice_of(command.ptr, name.len)) &&
	    (command.len == name.len || command.ptr[name.len] == '|');
}

static bool
is_listed(const char *list, struct slice command)
{
	for (struct slice rest = slice_of_string(list); rest.len > 0;)
		if (covers(slice_take_until(&rest, ' '), command))
			return true;
	return false;
}

/* Rules do not know the new names of commands. */
unsigned
resp_acl_find(struct slice name)
{
	struct slice rest = name;
	unsigned op = resp_find(RESP_OP_NONE, slice_take_until(&rest, '|'));

	if (op != RESP_OP_NONE && rest.len > 0)
		op = resp_find(op, rest);
	return op != RESP_OP_NONE && slice_is(name, resp_row(op)->name) ? op : RESP_OP_NONE;
}

/* ---------------------------------------------------------------- categories */

static uint32_t
categories_of(unsigned op)
{
	static const uint32_t of_group[RESP_GROUP_SCRIPTING + 1] = {[RESP_GROUP_STRING] = IN_STRING,
	    [RESP_GROUP_GENERIC] = IN_KEYSPACE,
	    [RESP_GROUP_CONNECTION] = IN_CONNECTION,
	    [RESP_GROUP_PUBSUB] = IN_PUBSUB,
	    [RESP_GROUP_TRANSACTIONS] = IN_TRANSACTION,
	    [RESP_GROUP_BITMAP] = IN_BITMAP,
	    [RESP_GROUP_HASH] = IN_HASH,
	    [RESP_GROUP_SET] = IN_SET,
	    [RESP_GROUP_LIST] = IN_LIST,
	    [RESP_GROUP_SORTED_SET] = IN_SORTED_SET,
	    [RESP_GROUP_STREAM] = IN_STREAM,
	    [RESP_GROUP_HYPERLOGLOG] = IN_HYPERLOGLOG,
	    [RESP_GROUP_GEO] = IN_GEO,
	    [RESP_GROUP_SCRIPTING] = IN_SCRIPTING};
	const struct resp_row *row = resp_row(op);
	uint32_t in = of_group[row->group] | (row->flags & RESP_FAST ? IN_FAST : IN_SLOW);

	if ((row->flags & RESP_CONTAINER) && op != OP_RESP_COMMAND)
		return IN_SLOW;
	if (row->flags & (CMD_READ | CMD_WRITE))
		in |= row->flags & CMD_WRITE ? IN_WRITE : IN_READ;
	if (row->flags & RESP_BLOCKING)
		in |= IN_BLOCKING;
	if (command_rows[op].permission & USER_ADMINISTER)
		in |= IN_ADMIN | IN_DANGEROUS;
	for (size_t i = 0; i < sizeof(exceptions) / sizeof(exceptions[0]); i++)
		if (is_listed(exceptions[i].commands, slice_of_string(row->name)))
			in = (in & ~exceptions[i].removed) | exceptions[i].added;
	return in;
}

static __attribute__((constructor)) void
categorize(void)
{
	for (unsigned op = RESP_OP_FIRST; op < RESP_OP_END; op++)
		categories[op] = categories_of(op);
}

const char *
resp_category_name(unsigned category)
{
	ASSERT(category < RESP_CATEGORIES);
	return names[category];
}

unsigned
resp_category_find(struct slice name)
{
	unsigned category = 0;

	while (category < RESP_CATEGORIES && !resp_word_is(name, names[category] + 1))
		category++;
	return category;
}

bool
resp_category_has(unsigned category, unsigned op)
{
	ASSERT(category <= RESP_CATEGORIES && op < RESP_OP_END);
	return categories[op] >> category & 1;
}

bool
resp_uses_database(unsigned op)
{
	ASSERT(op < RESP_OP_END);
	return (categories[op] & (IN_KEYSPACE | IN_READ | IN_WRITE)) || op == OP_RESP_WATCH;
}

/* ---------------------------------------------------------------- rules */

static bool
has_bar(struct slice name)
{
	return name.len > 0 && memchr(name.ptr, '|', name.len) != NULL;
}

static bool
is_known(struct slice name)
{
	if (slice_take_prefix(&name, "@"))
		return slice_is(name, "all") || resp_category_find(name) < RESP_CATEGORIES;
	return resp_acl_find(name) != RESP_OP_NONE || is_listed(OTHER_COMMANDS, name);
}

bool
resp_acl_is_command(struct slice name)
{
	return !slice_has_prefix(name, "@") && !has_bar(name) && is_known(name);
}

/* Whether a rule may allow one first argument of the command NAME. */
static bool
takes_first_argument(struct slice name)
{
	const unsigned op = resp_acl_find(name);

	return op != RESP_OP_NONE ? !(resp_row(op)->flags & RESP_CONTAINER) : absent_is_plain(name);
}

const char *
resp_acl_check_rule(struct slice rule)
{
	struct slice rest = slice_of(rule.ptr + 1, rule.len - 1);

	if (is_known(rest) || absent_has(rest))
		return NULL;
	if (!takes_first_argument(slice_take_until(&rest, '|')) || rest.len == 0 || has_bar(rest))
		return "names no command, subcommand or category; correct or remove the rule";
	if (rule.ptr[0] == '-')
		return "cannot forbid a first argument; forbid the command, and allow the other arguments with +";
	return NULL;
}

static bool
has_first_argument(const struct acl_request *r, struct slice lower)
{
	if (r->argc < 2)
		return r->has_any_argument;
	return r->argv[1].len == lower.len &&
	    strncasecmp(r->argv[1].ptr, lower.ptr, lower.len) == 0;
}

bool
resp_acl_is_within(unsigned granted, const struct acl_request *r)
{
	const unsigned needed = command_rows[r->op].permission | r->permissions;
	const bool lists =
	    r->op == OP_RESP_SCAN || r->op == OP_RESP_KEYS || r->op == OP_RESP_RANDOMKEY;

	if (granted & SELECTOR_IS_PREFIXED) {
		if (needed == USER_FLUSH && r->op != OP_RESP_FLUSH_PREFIX)
			return false;
		if (lists && (granted & USER_READ) && !(granted & USER_NO_BCAST))
			granted |= USER_DUMP;
	}
	return (needed & ~granted) == 0;
}

/* Whether RULE, which has a sign, is about R. FLUSH_PREFIX, which Redis lacks, can do all that FLUSHDB does. */
static bool
applies(struct slice rule, const struct acl_request *r)
{
	const struct resp_row *row = resp_row(r->op);
	struct slice name = slice_of(rule.ptr + 1, rule.len - 1);
	unsigned granted;

	if (slice_take_prefix(&name, "@"))
		return slice_is(name, "all") || resp_category_has(resp_category_find(name), r->op);
	if (covers(name, slice_of_string(row->name)))
		return true;
	if (r->op == OP_RESP_FLUSH_PREFIX && slice_is(name, "flushdb"))
		return true;
	if ((granted = selector_rule_permissions(rule)) != 0)
		return resp_acl_is_within(granted, r);
	return rule.ptr[0] == '+' && !(row->flags & RESP_CONTAINER) &&
	    slice_take_prefix(&name, row->name) && slice_take_prefix(&name, "|") &&
	    has_first_argument(r, name);
}

static bool
has_new_name(const struct acl_request *r)
{
	const char *original = resp_row(r->op)->name;
	const size_t len = strcspn(original, "|");

	if (r->has_any_name || r->argc == 0)
		return r->has_any_name;
	return r->argv[0].len != len || strncasecmp(r->argv[0].ptr, original, len) != 0;
}

/* PERMITS is the result of the rules before RULES. */
static bool
apply_rules(struct slice rules, char separator, const struct acl_request *r, bool permits)
{
	while (rules.len > 0) {
		const struct slice rule = slice_take_until(&rules, separator);

		if (slice_has_prefix(rule, permits ? "-" : "+") && applies(rule, r))
			permits = !permits;
		else if (slice_is(rule, USER_RENAMED) && has_new_name(r))
			break;
	}
	return permits;
}

static bool
is_exempt(unsigned op)
{
	return op < RESP_OP_FIRST || (resp_row(op)->flags & (RESP_INTERNAL | CMD_UNAUTHENTICATED));
}

bool
resp_acl_selects(const struct selector *s, const struct acl_request *request)
{
	if (s->user->rules.len == 0 || is_exempt(request->op))
		return true;
	return apply_rules(s->rules, s->separator, request, false) &&
	    apply_rules(s->common, ' ', request, true);
}

bool
resp_acl_may_run(const struct user *user, const struct acl_request *request)
{
	struct selector s = selector_root(user);

	while (!resp_acl_selects(&s, request))
		if (!selector_next(&s))
			return false;
	return true;
}

bool
resp_acl_has_for(const struct user *user, unsigned op, unsigned permissions)
{
	const struct acl_request request = {
	    .op = op, .has_any_name = true, .permissions = permissions};

	return user_has(user, permissions) && resp_acl_may_run(user, &request);
}

bool
resp_acl_permits(struct slice rules, unsigned op)
{
	return rules.len == 0 || is_exempt(op) ||
	    apply_rules(rules, ' ', &(struct acl_request){.op = op}, false);
}

struct selector
resp_acl_own_root(const struct users *users, const struct user *user)
{
	struct selector root = selector_root(user);
	struct slice *last = user_has_selectors(user) ? &root.common : &root.rules;

	ASSERT(last->len >= users->hidden.len);
	last->len -= users->hidden.len;
	return root;
}

/* ---------------------------------------------------------------- permissions */

/* The permissions that OP can require, whatever its arguments. */
static unsigned
permissions_of(unsigned op)
{
	const struct resp_row *row = resp_row(op);
	unsigned permissions = command_rows[op].permission & USER_ALL;

	if (row->flags & RESP_INTERNAL)
		return 0;
	if ((row->flags & RESP_GET_OPTION) || op == OP_RESP_ZADD)
		permissions |= USER_READ;
	if (op == OP_RESP_CONFIG_SET || op == OP_RESP_CLIENT_LIST)
		permissions |= USER_ADMINISTER;
	if (op == OP_RESP_CONFIG_SET || op == OP_RESP_SUBSCRIBE || op == OP_RESP_PSUBSCRIBE)
		permissions |= USER_WATCH;
	return permissions;
}

static bool
permits_all(const struct selector *s, const char *commands)
{
	for (struct slice rest = slice_of_string(commands); rest.len > 0;) {
		const struct acl_request request = {
		    .op = resp_acl_find(slice_take_until(&rest, ' '))};

		if (!resp_acl_selects(s, &request))
			return false;
	}
	return true;
}

/* Whether the rules of S allow, or else forbid, one of COMMANDS against the permissions GRANTED. */
static bool
overrules(const struct selector *s, unsigned granted, const char *commands, bool allows)
{
	for (struct slice rest = slice_of_string(commands); rest.len > 0;) {
		const struct acl_request request = {
		    .op = resp_acl_find(slice_take_until(&rest, ' '))};

		if (request.op != RESP_OP_NONE && resp_acl_selects(s, &request) == allows &&
		    resp_acl_is_within(granted, &request) != allows)
			return true;
	}
	return false;
}

/* A permission of GRANTED stays, and another stays away, until a rule changes one of its commands. */
static unsigned
amend(const struct selector *s, unsigned granted)
{
	unsigned permissions = (granted & USER_ALL) | USER_INFO;

	if (granted & USER_ADMINISTER)
		permissions |= USER_SHUTDOWN | USER_PAUSE;
	for (size_t i = 0; i < sizeof(equivalents) / sizeof(equivalents[0]); i++) {
		const char *commands = equivalents[i].commands;

		if (overrules(s, granted, commands, false))
			permissions &= ~equivalents[i].permission;
		else if (overrules(s, granted, commands, true) && permits_all(s, commands))
			permissions |= equivalents[i].permission;
	}
	if (overrules(s, granted, "flush_prefix", false))
		permissions &= ~(unsigned)USER_FLUSH;
	return permissions & ~(unsigned)USER_SCRIPT; /* only Redis clients run scripts */
}

static unsigned
equivalents_of(const struct selector *s)
{
	unsigned permissions = 0;

	if (selector_permissions(s) != 0)
		return amend(s, selector_permissions(s));
	for (size_t i = 0; i < sizeof(equivalents) / sizeof(equivalents[0]); i++)
		if (permits_all(s, equivalents[i].commands))
			permissions |= equivalents[i].permission;
	return permissions;
}

static unsigned
shared_of(const struct users *users, const struct user *user)
{
	const struct selector root = selector_root(user), own = resp_acl_own_root(users, user);
	unsigned shared = equivalents_of(&root);

	/* In the other protocols, a flush, a dump or an encoded name reaches every database. */
	if (selector_databases(&root).len > 0)
		return shared & (USER_ADMINISTER | USER_INFO | USER_SHUTDOWN);
	/* Operators disable KEYS because it is slow, and still need backups and other regions. */
	if (permits_all(&root, "scan") || permits_all(&root, "keys"))
		shared |= equivalents_of(&own) & (USER_DUMP | USER_FOLLOW);
	if (selector_has_key(&root, SLICE_LITERAL(""), true, KEY_ACCESS_READ))
		return shared;
	shared &= ~(unsigned)(USER_DUMP | USER_WATCH);
	if (user->prefix_count == 0 && !user_has_selectors(user)) /* no keys at all */
		shared &= ~(unsigned)(USER_READ | USER_WRITE | USER_FLUSH | USER_FOLLOW);
	return shared;
}

static uint32_t
getters_of(const struct user *user)
{
	const struct acl_request get = {.op = OP_RESP_GET, .has_any_name = true};
	const struct acl_request mget = {.op = OP_RESP_MGET, .has_any_name = true};
	struct selector s = selector_root(user);
	uint32_t getters = 0;

	do {
		if (resp_acl_selects(&s, &get) || resp_acl_selects(&s, &mget))
			getters |= UINT32_C(1) << s.number;
	} while (selector_next(&s) && s.number < USER_GETTERS_MAX);
	return getters;
}

void
resp_acl_grant_user(const struct users *users, struct user *user)
{
	const struct selector root = selector_root(user);

	user->shared = shared_of(users, user);
	user->getters = getters_of(user);
	user->groups =
	    (user->shared & USER_ALL) | (selector_permissions(&root) & (USER_ALL | USER_NO_BCAST));
	for (unsigned op = RESP_OP_FIRST; op < RESP_OP_END; op++) {
		const struct acl_request request = {.op = op,
		    .has_any_name = true,
		    .has_any_argument = true,
		    .permissions = permissions_of(op)};

		if ((permissions_of(op) & ~user->groups) && resp_acl_may_run(user, &request))
			user->groups |= permissions_of(op);
	}
}

static __attribute__((constructor)) void
offer_commands(void)
{
	users_set_commands((struct users_commands){resp_acl_check_rule, resp_acl_grant_user});
}

void
resp_acl_grant(struct users *users)
{
	for (unsigned i = 0; i < users->count; i++)
		if (!users->list[i].is_disabled)
			resp_acl_grant_user(users, &users->list[i]);
}
