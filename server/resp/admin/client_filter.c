/* server/resp/admin/client_filter.c: see client_filter.h. */
#include "server/resp/admin/client_filter.h"

#include "proto/resp/number.h"
#include "server/core/logins.h"
#include "server/core/worker.h"
#include "server/resp/impl.h"

#define IDS_MAX 4096u

static bool
is_kill(const struct resp_call *call)
{
	return call->cmd->op == OP_RESP_CLIENT_KILL;
}

/* These functions return false, or 0, if the client has an error. */

static bool
parse_type(struct conn *c, struct slice word, struct client_filter *f)
{
	if (resp_word_is(word, "normal"))
		f->type = CLIENT_NORMAL;
	else if (resp_word_is(word, "pubsub"))
		f->type = CLIENT_PUBSUB;
	else if (resp_word_is(word, "master") || resp_word_is(word, "primary") ||
	    resp_word_is(word, "replica") || resp_word_is(word, "slave"))
		f->type = CLIENT_REPLICATION;
	else {
		resp_error(c, "ERR Unknown client type '%.*s'", resp_shown(word), word.ptr);
		return false;
	}
	return true;
}

static bool
parse_user(struct conn *c, struct slice name, struct client_filter *f)
{
	const struct user_list *list = c->worker->users;

	f->user = name;
	if (slice_is(name, "default") || (list != NULL && users_find(&list->users, name) != NULL))
		return true;
	resp_error(c, "ERR No such user '%.*s'", resp_shown(name), name.ptr);
	return false;
}

static bool
parse_age(struct conn *c, struct slice word, struct client_filter *f)
{
	int64_t age;

	if (!resp_parse_integer(word, &age)) {
		resp_error(c, "ERR maxage is not an integer or out of range");
		return false;
	}
	if (age <= 0)
		resp_error(c, "ERR maxage should be greater than 0");
	f->min_age = (uint64_t)age;
	return age > 0;
}

/* An empty or very long word matches no address, and neither does its replacement. */
static struct slice
address_of(struct slice word)
{
	return word.len > 0 && word.len < ENDPOINT_TEXT_MAX ? word : SLICE_LITERAL("-");
}

/* Reads the ids from I on, and returns the index behind them. */
static uint32_t
parse_ids(const struct resp_call *call, uint32_t first, struct buffer *ids)
{
	uint32_t i = first;
	int64_t id;

	for (; i < call->argc && resp_parse_integer(call->argv[i], &id) &&
	     (id > 0 || !is_kill(call)) && ids->len <= IDS_MAX * sizeof(id);
	     i++)
		buffer_append_u64(ids, (uint64_t)id);
	if (ids->failed)
		resp_memory_error(call->conn);
	else if (ids->len > IDS_MAX * sizeof(id))
		resp_error(call->conn, "ERR '%s' accepts at most %u IDs", call->row->name, IDS_MAX);
	else if (is_kill(call) && i == first)
		resp_error(call->conn, "ERR client-id should be greater than 0");
	else if (!is_kill(call) && (i == first || i + 1 == call->argc))
		resp_error(call->conn, "ERR Invalid client ID");
	else
		return i;
	return 0;
}

static bool
parse_option(
    const struct resp_call *call, struct slice option, struct slice value, struct client_filter *f)
{
	if (resp_word_is(option, "type"))
		return parse_type(call->conn, value, f);
	if (resp_word_is(option, "user"))
		return parse_user(call->conn, value, f);
	if (resp_word_is(option, "maxage"))
		return parse_age(call->conn, value, f);
	if (resp_word_is(option, "addr"))
		f->address = address_of(value);
	else if (resp_word_is(option, "laddr"))
		f->local_address = address_of(value);
	else if (resp_word_is(option, "skipme") &&
	    (resp_word_is(value, "yes") || resp_word_is(value, "no")))
		f->skipped = resp_word_is(value, "yes") ? call->session->id : 0;
	else {
		resp_syntax_error(call->conn);
		return false;
	}
	return true;
}

/* Only administrators may learn the names of other users. */
static bool
may_name_user(const struct resp_call *call, struct slice name)
{
	return slice_equal(name, resp_user_name(call->conn)) ||
	    resp_requires(call, USER_ADMINISTER);
}

bool
client_filter_parse(const struct resp_call *call, struct client_filter *f, struct buffer *ids)
{
	const struct slice *argv = call->argv;

	if (is_kill(call) && call->argc == 3) {
		*f = (struct client_filter){.address = address_of(argv[2])};
		return true;
	}
	*f = (struct client_filter){.skipped = is_kill(call) ? call->session->id : 0};
	for (uint32_t i = 2; i < call->argc;) {
		if (i + 1 == call->argc) {
			resp_syntax_error(call->conn);
			return false;
		}
		if (resp_word_is(argv[i], "user") && !may_name_user(call, argv[i + 1]))
			return false;
		if (resp_word_is(argv[i], "id"))
			i = parse_ids(call, i + 1, ids);
		else
			i = parse_option(call, argv[i], argv[i + 1], f) ? i + 2 : 0;
		if (i == 0)
			return false;
	}
	f->ids = buffer_bytes(ids);
	return true;
}

void
client_filter_append(struct buffer *b, const struct client_filter *f)
{
	const struct slice strings[] = {f->ids, f->address, f->local_address, f->user};

	buffer_append_u64(b, f->type);
	buffer_append_u64(b, f->skipped);
	buffer_append_u64(b, f->min_age);
	for (size_t i = 0; i < sizeof(strings) / sizeof(strings[0]); i++)
		buffer_append_counted(b, strings[i].len > 0 ? strings[i] : SLICE_LITERAL(""));
}

bool
client_filter_take(struct slice *from, struct client_filter *f)
{
	return slice_take_u64(from, &f->type) && slice_take_u64(from, &f->skipped) &&
	    slice_take_u64(from, &f->min_age) && slice_take_counted(from, &f->ids) &&
	    slice_take_counted(from, &f->address) && slice_take_counted(from, &f->local_address) &&
	    slice_take_counted(from, &f->user) && f->ids.len <= IDS_MAX * sizeof(uint64_t);
}
