/* server/resp/admin/catalog.c: the commands that describe the command table: COMMAND, ACL CAT, and the
 * HELP of every container. Redis' flags are derived from the columns of a row.
 */
#include <ctype.h>

#include "base/buffer.h"
#include "base/glob.h"
#include "proto/resp/synopsis.h"
#include "server/command/authorize.h"
#include "server/command/command.h"
#include "server/resp/acl/acl.h"
#include "server/resp/admin/tools.h"
#include "server/resp/call.h"
#include "server/resp/sentinel/sentinel.h"

#define WORDS_MAX 8u

/* A few flags or categories. */
struct words {
	const char *list[WORDS_MAX];
	unsigned count;
};

static void
add_if(struct words *words, bool holds, const char *word)
{
	ASSERT(words->count < WORDS_MAX);
	if (holds)
		words->list[words->count++] = word;
}

static void
reply_words(struct conn *c, struct words words)
{
	resp_set(c, words.count);
	for (unsigned i = 0; i < words.count; i++)
		resp_simple(c, words.list[i]);
}

static void
reply_field(struct conn *c, const char *name, struct slice text)
{
	resp_bulk_string(c, name);
	resp_bulk(c, text);
}

/* ---------------------------------------------------------------- rows */

static bool
is_listed(const struct conn *c, unsigned op)
{
	if (c->session->port == PORT_SENTINEL)
		return sentinel_offers(op);
	return resp_is_public(op);
}

/* Returns the command NAME, such as "get" or "client|id", or RESP_OP_NONE. */
static unsigned
find(const struct conn *c, struct slice name)
{
	const bool has_two_words = name.len > 0 && memchr(name.ptr, '|', name.len) != NULL;
	unsigned op = resp_find(RESP_OP_NONE, slice_take_until(&name, '|'));

	if (op != RESP_OP_NONE && has_two_words)
		op = resp_find(op, name);
	return op != RESP_OP_NONE && is_listed(c, op) ? op : RESP_OP_NONE;
}

/* RESP_OP_NONE unless OP is a subcommand. */
static unsigned
parent_of(unsigned op)
{
	struct slice name = slice_of_string(resp_row(op)->name);
	const struct slice first = slice_take_until(&name, '|');

	return name.len > 0 ? resp_find(RESP_OP_NONE, first) : RESP_OP_NONE;
}

/* The subcommands of a container, or all commands. */
struct children {
	uint16_t ops[RESP_OP_END - RESP_OP_FIRST];
	unsigned count;
};

static void
children_of(const struct conn *c, unsigned parent, struct children *children)
{
	children->count = 0;
	if (parent != RESP_OP_NONE && !(resp_row(parent)->flags & RESP_CONTAINER))
		return;
	for (unsigned op = RESP_OP_FIRST; op < RESP_OP_END; op++)
		if (is_listed(c, op) && parent_of(op) == parent)
			children->ops[children->count++] = (uint16_t)op;
}

static bool
writes(unsigned op)
{
	return resp_row(op)->flags & CMD_WRITE;
}

static bool
only_reads(unsigned op)
{
	return (resp_row(op)->flags & CMD_READ) && !writes(op);
}

static bool
needs(unsigned op, unsigned permissions)
{
	return command_rows[op].permission & permissions;
}

static struct words
flags_of(unsigned op)
{
	const struct resp_row *row = resp_row(op);
	struct words words = {0};

	add_if(&words, writes(op), "write");
	add_if(&words, only_reads(op), "readonly");
	add_if(&words, resp_adds_data(op), "denyoom");
	add_if(&words, needs(op, USER_ADMINISTER), "admin");
	add_if(&words, row->group == RESP_GROUP_PUBSUB, "pubsub");
	add_if(&words, row->flags & RESP_BLOCKING, "blocking");
	add_if(&words, row->flags & RESP_FAST, "fast");
	add_if(&words, row->flags & CMD_UNAUTHENTICATED, "no_auth");
	add_if(&words, row->flags & RESP_NO_MULTI, "no_multi");
	add_if(&words, resp_row_is_movable(row), "movablekeys");
	return words;
}

static struct words
categories_of(unsigned op)
{
	struct words words = {0};

	for (unsigned i = 0; i < RESP_CATEGORIES; i++)
		add_if(&words, resp_category_has(i, op), resp_category_name(i));
	return words;
}

static bool
has_two_key_specs(unsigned op)
{
	return resp_key_flags(op, 0) != resp_key_flags(op, 1);
}

static struct words
key_flags_of(unsigned op, uint32_t key)
{
	struct words words = {0};

	for (unsigned i = 0; i < RESP_KEY_FLAGS; i++)
		add_if(&words, resp_key_flags(op, key) >> i & 1, resp_key_flag_name(i));
	return words;
}

/* ---------------------------------------------------------------- COMMAND INFO */

/* Begins a part of a key specification, whose "spec" has PAIRS fields. */
static void
begin_search(struct conn *c, const char *name, const char *type, size_t pairs)
{
	resp_bulk_string(c, name);
	resp_map(c, 2);
	reply_field(c, "type", slice_of_string(type));
	resp_bulk_string(c, "spec");
	resp_map(c, pairs);
}

/* Redis gives key positions also for shard channels, but not for other channels. */
static struct resp_row
positions_of(unsigned op)
{
	const bool is_shard = op == OP_RESP_SPUBLISH || op == OP_RESP_SSUBSCRIBE;

	if (resp_row(op)->last == RESP_DEST_NUMKEYS || resp_row(op)->last == RESP_STORE_OPTION)
		return (struct resp_row){.first = 1, .last = 1, .step = 1};
	if (((resp_row(op)->flags & RESP_CHANNELS) && !is_shard) ||
	    resp_row_is_movable(resp_row(op)))
		return (struct resp_row){0};
	return *resp_row(op);
}

/* The keys of OP from number KEY on, which FIRST and LAST describe as in a row. */
static void
reply_key_spec(struct conn *c, unsigned op, uint32_t key, int first, int last)
{
	resp_map(c, 3);
	resp_bulk_string(c, "flags");
	reply_words(c, key_flags_of(op, key));
	if (last == RESP_STREAMS) {
		begin_search(c, "begin_search", "keyword", 2);
		reply_field(c, "keyword", SLICE_LITERAL("STREAMS"));
		resp_integer_field(c, "startfrom", first);
	} else {
		begin_search(c, "begin_search", "index", 1);
		resp_integer_field(c, "index", first - (last == RESP_NUMKEYS));
	}
	if (last == RESP_NUMKEYS) {
		begin_search(c, "find_keys", "keynum", 3);
		resp_integer_field(c, "keynumidx", 0);
		resp_integer_field(c, "firstkey", 1);
		resp_integer_field(c, "keystep", resp_row(op)->step);
		return;
	}
	begin_search(c, "find_keys", "range", 3);
	resp_integer_field(c, "lastkey", last == RESP_STREAMS ? -1 : last - (last < 0 ? 0 : first));
	resp_integer_field(c, "keystep", resp_row(op)->step);
	resp_integer_field(c, "limit", last == RESP_STREAMS ? 2 : 0);
}

/* The key after the option WORD, with the flags of key number KEY. If WORD is NULL, keys that a
 * client cannot find. */
static void
reply_option_spec(struct conn *c, unsigned op, uint32_t key, const char *word)
{
	resp_map(c, 3);
	resp_bulk_string(c, "flags");
	reply_words(c, key_flags_of(op, key));
	if (word == NULL) {
		begin_search(c, "begin_search", "unknown", 0);
		begin_search(c, "find_keys", "unknown", 0);
		return;
	}
	begin_search(c, "begin_search", "keyword", 2);
	reply_field(c, "keyword", slice_of_string(word));
	resp_integer_field(c, "startfrom", -resp_row(op)->arity);
	begin_search(c, "find_keys", "range", 3);
	resp_integer_field(c, "lastkey", 0);
	resp_integer_field(c, "keystep", 1);
	resp_integer_field(c, "limit", 0);
}

static void
reply_key_specs(struct conn *c, unsigned op)
{
	const struct resp_row *row = resp_row(op);
	const bool is_counted = row->last == RESP_DEST_NUMKEYS;

	if (row->last == RESP_STORE_OPTION) {
		const bool is_geo =
		    row->group == RESP_GROUP_GEO; /* or SORT: patterns, then STORE */

		resp_set(c, 3);
		reply_key_spec(c, op, 0, row->first, row->first);
		reply_option_spec(c, op, is_geo, is_geo ? "STORE" : NULL);
		reply_option_spec(c, op, 1, is_geo ? "STOREDIST" : NULL);
	} else if (is_counted || has_two_key_specs(op)) {
		resp_set(c, 2);
		reply_key_spec(c, op, 0, row->first, row->first);
		reply_key_spec(
		    c, op, 1, row->first + 1 + is_counted, is_counted ? RESP_NUMKEYS : row->last);
	} else if (resp_row_is_movable(row) || positions_of(op).first > 0) {
		resp_set(c, 1);
		reply_key_spec(c, op, 0, row->first, row->last);
	} else {
		resp_set(c, 0);
	}
}

/* Tells cluster clients to which nodes a command without keys goes, and how to join the replies.
 * Commands that any node runs for the whole cluster, such as FLUSHDB, need no tips. */
static struct words
tips_of(unsigned op)
{
	switch (op) {
	case OP_RESP_DBSIZE:
		return (struct words){{"request_policy:all_shards", "response_policy:agg_sum"}, 2};
	case OP_RESP_KEYS:
		return (struct words){{"request_policy:all_shards"}, 1};
	case OP_RESP_INFO:
	case OP_RESP_RANDOMKEY:
		return (struct words){{"request_policy:all_shards", "response_policy:special"}, 2};
	case OP_RESP_SCAN:
		return (struct words){{"request_policy:special", "response_policy:special"}, 2};
	case OP_RESP_WAIT:
	case OP_RESP_WAITAOF:
		return (struct words){{"request_policy:all_shards", "response_policy:agg_min"}, 2};
	case OP_RESP_CONFIG_RESETSTAT:
	case OP_RESP_CONFIG_SET:
	case OP_RESP_SLOWLOG_RESET:
		return (struct words){
		    {"request_policy:all_shards", "response_policy:all_succeeded"}, 2};
	default:
		return (struct words){0};
	}
}

/* All elements but the last, which lists the subcommands. A cluster client must send SUNSUBSCRIBE to
 * the node that got its SSUBSCRIBE. */
static void
begin_info(struct conn *c, unsigned op)
{
	const struct resp_row *row = resp_row(op);
	const unsigned keyed =
	    op == OP_RESP_SUNSUBSCRIBE && resp_is_cluster_client(c) ? OP_RESP_SSUBSCRIBE : op;
	const struct resp_row keys = positions_of(keyed);

	resp_array(c, 10);
	resp_bulk_string(c, row->name);
	resp_integer(c, row->arity);
	reply_words(c, flags_of(op));
	resp_integer(c, keys.first);
	resp_integer(c, keys.last);
	resp_integer(c, keys.step);
	reply_words(c, categories_of(op));
	reply_words(c, resp_is_cluster_client(c) ? tips_of(op) : (struct words){0});
	reply_key_specs(c, keyed);
}

static void
reply_info(struct conn *c, unsigned op)
{
	struct children children;

	if (op == RESP_OP_NONE) {
		resp_null(c);
		return;
	}
	children_of(c, op, &children);
	begin_info(c, op);
	(children.count > 0 ? resp_array : resp_set)(c, children.count);
	for (unsigned i = 0; i < children.count; i++) {
		begin_info(c, children.ops[i]);
		resp_set(c, 0);
	}
}

void
resp_exec_command_info(const struct resp_call *call)
{
	struct children all;

	if (!resp_has_few_arguments(call))
		return;
	children_of(call->conn, RESP_OP_NONE, &all);
	resp_array(call->conn, call->argc > 2 ? call->argc - 2 : all.count);
	for (uint32_t i = 2; i < call->argc; i++)
		reply_info(call->conn, find(call->conn, call->argv[i]));
	for (unsigned i = 0; i < all.count && call->argc <= 2; i++)
		reply_info(call->conn, all.ops[i]);
}

void
resp_exec_command_count(const struct resp_call *call)
{
	struct children all;

	children_of(call->conn, RESP_OP_NONE, &all);
	resp_integer(call->conn, all.count);
}

/* ---------------------------------------------------------------- COMMAND DOCS */

static const char *
type_of(const struct synopsis_argument *a)
{
	static const char *const types[] = {[SYNOPSIS_VALUE] = "string",
	    [SYNOPSIS_TOKEN] = "pure-token",
	    [SYNOPSIS_ONE_OF] = "oneof",
	    [SYNOPSIS_BLOCK] = "block"};

	return a->kind == SYNOPSIS_VALUE && slice_is(a->name, "key") ? "key" : types[a->kind];
}

/* The depth is that of the brackets in the command table. */
static void
reply_arguments(struct conn *c, const struct synopsis_argument *list,
    unsigned count) // NOLINT(misc-no-recursion)
{
	resp_bulk_string(c, "arguments");
	resp_array(c, count);
	for (const struct synopsis_argument *a = list; a < list + count; a++) {
		struct synopsis_argument children[SYNOPSIS_MAX];
		const unsigned n = synopsis_children(a, children);
		struct words flags = {0};

		add_if(&flags, a->optional, "optional");
		add_if(&flags, a->multiple, "multiple");
		resp_map(c, 2u + (a->token.len > 0) + (flags.count > 0) + (n > 0));
		reply_field(c, "name", a->name);
		reply_field(c, "type", slice_of_string(type_of(a)));
		if (a->token.len > 0)
			reply_field(c, "token", a->token);
		if (flags.count > 0) {
			resp_bulk_string(c, "flags");
			reply_words(c, flags);
		}
		if (n > 0)
			reply_arguments(c, children, n);
	}
}

/* The name, and a map that the caller completes with MORE fields. */
static void
begin_docs(struct conn *c, unsigned op, unsigned more)
{
	static const char *const groups[] = {[RESP_GROUP_STRING] = "string",
	    [RESP_GROUP_GENERIC] = "generic",
	    [RESP_GROUP_CONNECTION] = "connection",
	    [RESP_GROUP_SERVER] = "server",
	    [RESP_GROUP_CLUSTER] = "cluster",
	    [RESP_GROUP_PUBSUB] = "pubsub",
	    [RESP_GROUP_TRANSACTIONS] = "transactions",
	    [RESP_GROUP_BITMAP] = "bitmap",
	    [RESP_GROUP_HYPERLOGLOG] = "hyperloglog",
	    [RESP_GROUP_GEO] = "geo",
	    [RESP_GROUP_SENTINEL] = "sentinel",
	    [RESP_GROUP_HASH] = "hash",
	    [RESP_GROUP_SET] = "set",
	    [RESP_GROUP_LIST] = "list",
	    [RESP_GROUP_SORTED_SET] = "sorted-set",
	    [RESP_GROUP_STREAM] = "stream",
	    [RESP_GROUP_SCRIPTING] = "scripting"};
	const struct resp_row *row = resp_row(op);
	struct synopsis_argument arguments[SYNOPSIS_MAX];
	const unsigned n = synopsis_read(slice_of_string(row->arguments), arguments);

	resp_bulk_string(c, row->name);
	resp_map(c, 2u + (n > 0) + more);
	reply_field(c, "summary", slice_of_string(row->help));
	reply_field(c, "group", slice_of_string(groups[row->group]));
	if (n > 0)
		reply_arguments(c, arguments, n);
}

static void
reply_docs(struct conn *c, unsigned op)
{
	struct children children;

	children_of(c, op, &children);
	begin_docs(c, op, children.count > 0);
	if (children.count == 0)
		return;
	resp_bulk_string(c, "subcommands");
	resp_map(c, children.count);
	for (unsigned i = 0; i < children.count; i++)
		begin_docs(c, children.ops[i], 0);
}

void
resp_exec_command_docs(const struct resp_call *call)
{
	struct children all;
	size_t known = 0;

	if (!resp_has_few_arguments(call))
		return;
	children_of(call->conn, RESP_OP_NONE, &all);
	for (uint32_t i = 2; i < call->argc; i++)
		known += find(call->conn, call->argv[i]) != RESP_OP_NONE;
	resp_map(call->conn, call->argc > 2 ? known : all.count);
	for (uint32_t i = 2; i < call->argc; i++)
		if (find(call->conn, call->argv[i]) != RESP_OP_NONE)
			reply_docs(call->conn, find(call->conn, call->argv[i]));
	for (unsigned i = 0; i < all.count && call->argc == 2; i++)
		reply_docs(call->conn, all.ops[i]);
}

/* ---------------------------------------------------------------- COMMAND LIST, ACL CAT */

typedef bool row_filter(unsigned op, struct slice argument);

static bool
matches(unsigned op, struct slice pattern)
{
	return glob_match_nocase(pattern, slice_of_string(resp_row(op)->name));
}

static bool
is_in_category(unsigned op, struct slice name)
{
	return resp_category_has(resp_category_find(name), op);
}

static void
reply_names(struct conn *c, row_filter *filter, struct slice argument)
{
	struct children found = {0};

	for (unsigned op = RESP_OP_FIRST; op < RESP_OP_END; op++)
		if (is_listed(c, op) && filter(op, argument))
			found.ops[found.count++] = (uint16_t)op;
	resp_array(c, found.count);
	for (unsigned i = 0; i < found.count; i++)
		resp_bulk_string(c, resp_row(found.ops[i])->name);
}

void
resp_exec_command_list(const struct resp_call *call)
{
	const bool has_filter = call->argc == 5 && resp_word_is(call->argv[2], "filterby");
	const struct slice filter = has_filter ? call->argv[3] : SLICE_LITERAL("");
	struct conn *c = call->conn;

	if (!resp_has_few_arguments(call))
		return;
	if (call->argc == 2)
		reply_names(c, matches, SLICE_LITERAL("*"));
	else if (resp_word_is(filter, "pattern"))
		reply_names(c, matches, call->argv[4]);
	else if (resp_word_is(filter, "aclcat"))
		reply_names(c, is_in_category, call->argv[4]);
	else if (resp_word_is(filter, "module"))
		resp_array(c, 0);
	else
		resp_syntax_error(c);
}

void
resp_exec_acl_cat(const struct resp_call *call)
{
	struct conn *c = call->conn;

	if (call->argc == 2) {
		resp_array(c, RESP_CATEGORIES);
		for (unsigned i = 0; i < RESP_CATEGORIES; i++)
			resp_bulk_string(c, resp_category_name(i) + 1);
		return;
	}
	if (call->argc > 3)
		resp_subcommand_error(call);
	else if (resp_category_find(call->argv[2]) == RESP_CATEGORIES)
		resp_error(
		    c, "ERR Unknown category '%.*s'", resp_shown(call->argv[2]), call->argv[2].ptr);
	else
		reply_names(c, is_in_category, call->argv[2]);
}

/* ---------------------------------------------------------------- COMMAND GETKEYS */

static void
reply_keys(const struct resp_call *call, unsigned op)
{
	const bool with_flags = call->cmd->op == OP_RESP_COMMAND_GETKEYSANDFLAGS;
	const struct resp_row *row = resp_row(op);
	const struct resp_keys keys = resp_row_keys(row, call->argv + 2, call->argc - 2);
	const struct words flags[] = {key_flags_of(op, 0), key_flags_of(op, 1)};

	if (keys.count == 0 && row->group != RESP_GROUP_SCRIPTING)
		resp_error(call->conn, "ERR Invalid arguments specified for command");
	else
		resp_array(call->conn, keys.count);
	for (uint32_t i = 0; i < keys.count; i++) {
		if (with_flags)
			resp_array(call->conn, 2);
		resp_bulk(call->conn, call->argv[2 + resp_keys_index(row, keys, i)]);
		if (with_flags)
			reply_words(call->conn, flags[i > 0]);
	}
}

void
resp_exec_command_getkeys(const struct resp_call *call)
{
	unsigned op = resp_find(RESP_OP_NONE, call->argv[2]);

	if (op != RESP_OP_NONE && op != OP_RESP_CLUSTER && (resp_row(op)->flags & RESP_CONTAINER) &&
	    call->argc > 3)
		op = resp_find(op, call->argv[3]);
	if (op == RESP_OP_NONE || !is_listed(call->conn, op))
		resp_error(call->conn, "ERR Invalid command specified");
	else if (!(resp_row(op)->flags & CMD_KEY))
		resp_error(call->conn, "ERR The command has no key arguments");
	else if (!resp_row_accepts(resp_row(op), call->argc - 2))
		resp_error(call->conn, "ERR Invalid number of arguments specified for command");
	else
		reply_keys(call, op);
}

/* ---------------------------------------------------------------- HELP */

#define NAME_MAX_BYTES 64u

/* The last word of OP's name, in capitals. */
static const char *
capitals_of(unsigned op, char text[NAME_MAX_BYTES])
{
	const char *name = resp_row(op)->name, *bar = strchr(name, '|');
	size_t n = 0;

	for (name = bar != NULL ? bar + 1 : name; name[n] != '\0' && n < NAME_MAX_BYTES - 1; n++)
		text[n] = (char)toupper((unsigned char)name[n]);
	text[n] = '\0';
	return text;
}

void
resp_exec_help(const struct resp_call *call)
{
	const unsigned parent = parent_of(call->cmd->op);
	struct buffer lines = {0};
	struct children children;
	char name[NAME_MAX_BYTES];

	children_of(call->conn, parent, &children);
	buffer_printf(&lines, "+%s <subcommand> [<arg> [value] [opt] ...]. Subcommands are:\r\n",
	    capitals_of(parent, name));
	for (unsigned i = 0; i < children.count; i++) {
		const struct resp_row *row = resp_row(children.ops[i]);

		buffer_printf(&lines, "+%s%s%s\r\n+    %s\r\n", capitals_of(children.ops[i], name),
		    row->arguments[0] != '\0' ? " " : "", row->arguments, row->help);
	}
	if (lines.failed) {
		resp_memory_error(call->conn);
	} else {
		resp_array(call->conn, 1 + 2 * (size_t)children.count);
		resp_raw(call->conn, buffer_bytes(&lines));
	}
	buffer_fini(&lines);
}

void
resp_subcommand_error(const struct resp_call *call)
{
	char name[NAME_MAX_BYTES];

	resp_error(call->conn,
	    "ERR unknown subcommand or wrong number of arguments for '%.*s'. Try %s HELP.",
	    resp_shown(call->argv[1]), call->argv[1].ptr,
	    capitals_of(parent_of(call->cmd->op), name));
}
