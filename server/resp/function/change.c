/* server/resp/function/change.c: FUNCTION LOAD, RESTORE, DELETE and FLUSH, as one program.
 *
 *	lock a reserved key --> SHARE_FUNCTIONS --> run each new library --> install --> SHARE_FUNCTIONS
 *
 * The first SHARE_FUNCTIONS also completes an earlier change that has failed halfway.
 */
#include <sys/param.h>
#include <time.h>

#include "base/monotonic.h"
#include "server/resp/admin/tools.h"
#include "server/resp/function/impl.h"
#include "server/resp/item.h"
#include "server/resp/program/frame.h"
#include "server/resp/script/vm.h"
#include "server/resp/slots/local.h"

#define LOCK_KEY                                                                                   \
	"\n\xff"                                                                                   \
	"functions"

/* The time that the code of one library may run when it is loaded. */
#define LOAD_US 500000u

/* After a run this short, the change is made in the same turn. */
#define SHORT_RUN_US 100u

enum stage { LOCKS, FETCHES, BEGINS, LOADS, CONFIRMS };

/* What happens to the present libraries. */
enum policy { APPENDS, REPLACES, FLUSHES, DELETES };

struct change {
	enum stage stage;
	enum policy policy;
	struct slice payload; /* of RESTORE: the libraries that have not been run */
	struct libset *base;  /* what it changes; in the end, the result */
	struct buffer added;  /* libraries, as in a record */
	size_t added_count;
	struct buffer names; /* counted: all libraries that the command names */

	/* The library that runs. */
	struct library_head head;
	struct script *script;
	struct vm *vm;
	struct buffer functions;
	uint64_t spent_us;
};

/* Returns the code of the library NAME, which is empty if there is no such library. */
static struct slice
code_of(const struct libset *r, struct slice name)
{
	struct library library;

	return libset_find_library(r, name, &library) ? library.code : SLICE_LITERAL("");
}

static bool
base_has(const struct change *ch, struct slice name)
{
	return code_of(ch->base, name).len > 0;
}

static bool
has_added(const struct change *ch, struct slice name)
{
	struct slice added = buffer_bytes(&ch->added);
	struct library library;

	while (libset_take_library(&added, &library))
		if (slice_equal(library.name, name))
			return true;
	return false;
}

/* Whether a Redis Cluster client asks this node for what it has just asked another (news.c): that the
 * library NAME has CODE, or with an empty CODE that it is deleted. */
static bool
is_repeated(struct program *p, const struct change *ch, struct slice name, struct slice code)
{
	return local_is_own_client(p->conn) && slice_equal(code_of(ch->base, name), code) &&
	    functions_have_news(functions_of(p->conn->worker), name);
}

/* ---------------------------------------------------------------- running a library */

/* Functions of this section reply with an error if they return false. */
static bool
refuse(struct program *p, const char *why)
{
	resp_error(p->conn, "ERR %s", why);
	return false;
}

static bool
begin_library(struct program *p, struct change *ch, struct slice code)
{
	const bool is_load = p->call->cmd->op == OP_RESP_FUNCTION_LOAD;
	char error[LIBRARY_ERROR_MAX];
	struct slice name;

	if ((ch->script = library_script_new(code, &ch->head, error)) == NULL)
		return refuse(p, error);
	name = slice_of_string(ch->head.name);
	buffer_append_counted(&ch->names, name);
	if (ch->policy == APPENDS && is_repeated(p, ch, name, code)) {
		script_release(&ch->script);
		return true;
	}
	if (has_added(ch, name) || (is_load && ch->policy == APPENDS && base_has(ch, name))) {
		resp_error(p->conn, "ERR Library '%s' already exists", ch->head.name);
		return false;
	}
	if (ch->added.len > LIBSET_BYTES_MAX || ++ch->added_count > LIBRARIES_MAX)
		return refuse(p, "there can be at most 1000 libraries, with 4 MiB together");
	ch->functions.len = ch->spent_us = 0;
	ch->vm = vm_begin_library(p, ch->script, &ch->functions);
	return ch->vm != NULL || refuse(p, "out of memory");
}

static bool
begin_next_library(struct program *p, struct change *ch)
{
	struct buffer code = {0};
	const char *error = library_restore(&ch->payload, &code);
	const bool good =
	    error != NULL ? refuse(p, error) : begin_library(p, ch, buffer_bytes(&code));

	buffer_fini(&code);
	return good;
}

static bool
end_library(struct program *p, struct change *ch)
{
	vm_end(&ch->vm);
	if (outq_bytes(&p->conn->out) > 0)
		return false;
	if (ch->functions.len == 0 && !ch->functions.failed)
		return refuse(p, "No functions registered");
	libset_append_script(&ch->added, ch->head.name, ch->script, buffer_bytes(&ch->functions));
	script_release(&ch->script);
	return (!ch->functions.failed && !ch->added.failed) || refuse(p, "out of memory");
}

/* Only the thread's CPU time counts, so that a busy machine does not fail a valid library. */
static bool
run_library(struct program *p, struct change *ch)
{
	const uint64_t begun = clock_read_ns(CLOCK_THREAD_CPUTIME_ID);
	enum vm_status status;

	if (ch->spent_us >= LOAD_US)
		return refuse(p, "Error registering functions: ERR FUNCTION LOAD timeout");
	status = vm_resume(ch->vm, monotonic_us());
	ch->spent_us += (clock_read_ns(CLOCK_THREAD_CPUTIME_ID) - begun) / 1000;
	if (status == VM_PAUSED || status == VM_DONE)
		return status == VM_PAUSED || end_library(p, ch);
	return refuse(p,
	    status == VM_TOO_DEEP ? "Error registering functions: ERR C stack overflow"
				  : "Error registering functions: ERR not enough memory");
}

/* ---------------------------------------------------------------- the new libset */

/* The name of the first present library that has been loaded again. Its PTR is NULL if none has. */
static struct slice
first_replaced(const struct change *ch)
{
	struct slice added = buffer_bytes(&ch->added), first = {0};
	struct library new, old;

	while (libset_take_library(&added, &new))
		if (libset_find_library(ch->base, new.name, &old) &&
		    (first.ptr == NULL || old.name.ptr < first.ptr))
			first = old.name;
	return first;
}

/* The number follows the clock, so that it also exceeds that of a change which was never confirmed,
 * and which only a node that is down has. */
static uint64_t
next_number(const struct change *ch)
{
	const uint64_t now = clock_read_ns(CLOCK_REALTIME) / 1000;

	return MAX(now, ch->base->version.number + 1);
}

/* Takes over R. If that is NULL, replies with ERROR. */
static void
install(struct program *p, struct change *ch, struct libset *r, const char *error)
{
	if (r == NULL) {
		(void)refuse(p, error);
		return;
	}
	txn_note_effect(frame_of(p)->context->txn);
	functions_install(p->conn->worker, r);
	libset_release(&ch->base);
	ch->base = r;
	ch->stage = CONFIRMS;
	PROGRAM_CALL(p, SLICE_LITERAL("SHARE_FUNCTIONS"));
}

static void
reply_success(struct program *p, const struct change *ch)
{
	if (ch->policy == FLUSHES)
		functions_drop_all_news(functions_of(p->conn->worker));
	else
		functions_drop_news(functions_of(p->conn->worker), buffer_bytes(&ch->names));
	if (p->call->cmd->op == OP_RESP_FUNCTION_LOAD)
		resp_bulk_string(p->conn, ch->head.name);
	else
		resp_ok(p->conn);
}

/* For a change that may drop libraries. */
static void
commit_copy(struct program *p, struct change *ch)
{
	char error[LIBRARY_ERROR_MAX];
	struct buffer all = {0};

	if (ch->policy != FLUSHES)
		libset_append_others(&all, ch->base, buffer_bytes(&ch->names));
	buffer_append(&all, buffer_bytes(&ch->added));
	if (all.failed || ch->names.failed)
		(void)refuse(p, "out of memory");
	else if (slice_equal(buffer_bytes(&all), ch->base->libraries))
		reply_success(p, ch);
	else
		install(
		    p, ch, libset_new(ch->base, next_number(ch), buffer_bytes(&all), error), error);
	buffer_fini(&all);
}

static void
commit(struct program *p, struct change *ch)
{
	const struct slice added = buffer_bytes(&ch->added), replaced = first_replaced(ch);
	char error[LIBRARY_ERROR_MAX];

	if (ch->policy == APPENDS && replaced.ptr != NULL)
		resp_error(
		    p->conn, "ERR Library %.*s already exists", (int)replaced.len, replaced.ptr);
	else if (ch->policy == FLUSHES || ch->policy == DELETES || replaced.ptr != NULL)
		commit_copy(p, ch);
	else if (added.len == 0)
		reply_success(p, ch);
	else
		install(p, ch, libset_extend(ch->base, next_number(ch), added, error), error);
}

/* Two changes overlap only if the node with the lock fails. */
static void
confirm(struct program *p, const struct change *ch)
{
	if (libset_compare(functions_version(functions_of(p->conn->worker)), ch->base->version) ==
	    0)
		reply_success(p, ch);
	else
		(void)refuse(p, "the libraries were changed at the same time; repeat the command");
}

/* ---------------------------------------------------------------- the program */

static bool
has_room(struct program *p)
{
	return !write_reserve_is_needed(p->conn->worker->store) ||
	    room_admits(txn_room(frame_of(p)->context->txn), WRITE_ADDS) ||
	    !item_reply_refusal(p->conn, STORE_NO_MEMORY);
}

static bool
begin(struct program *p, struct change *ch)
{
	const struct resp_call *call = p->call;

	ch->base = functions_libset(functions_of(p->conn->worker));
	switch (call->cmd->op) {
	case OP_RESP_FUNCTION_LOAD:
		return has_room(p) && begin_library(p, ch, call->argv[call->argc - 1]);
	case OP_RESP_FUNCTION_RESTORE:
		return has_room(p);
	case OP_RESP_FUNCTION_DELETE:
		buffer_append_counted(&ch->names, call->argv[2]);
		return base_has(ch, call->argv[2]) ||
		    is_repeated(p, ch, call->argv[2], SLICE_LITERAL("")) ||
		    refuse(p, "Library not found");
	default:
		return true;
	}
}

static bool
has_run_all(const struct change *ch)
{
	return ch->vm == NULL && ch->payload.len == 0;
}

static void
load(struct program *p, struct change *ch)
{
	if (!has_run_all(ch)) {
		if (!(ch->vm != NULL ? run_library(p, ch) : begin_next_library(p, ch)))
			return;
		if (!has_run_all(ch) || ch->spent_us > SHORT_RUN_US) {
			program_yield(p);
			return;
		}
	}
	commit(p, ch);
}

static void
change_resume(struct program *p, void *state)
{
	struct change *ch = state;

	if (program_passes_error(p))
		return;
	switch (ch->stage) {
	case LOCKS:
		ch->stage = FETCHES;
		p->dialect &= (uint16_t)~RESP_DIALECT_DB_BITS;
		PROGRAM_CALL(p, SLICE_LITERAL("EXISTS"), SLICE_LITERAL(LOCK_KEY));
		break;
	case FETCHES:
		ch->stage = BEGINS;
		PROGRAM_CALL(p, SLICE_LITERAL("SHARE_FUNCTIONS"));
		break;
	case BEGINS:
		ch->stage = LOADS;
		if (begin(p, ch))
			load(p, ch);
		break;
	case LOADS:
		load(p, ch);
		break;
	case CONFIRMS:
		confirm(p, ch);
		break;
	}
}

static void
change_fini(void *state)
{
	struct change *ch = state;

	vm_end(&ch->vm);
	script_release(&ch->script);
	libset_release(&ch->base);
	buffer_fini(&ch->added);
	buffer_fini(&ch->names);
	buffer_fini(&ch->functions);
}

static void
start(const struct resp_call *call, enum policy policy, struct slice payload)
{
	static const struct program_ops ops = {change_resume, change_fini};

	if (function_suits_members(call))
		program_start(call, &ops, &(struct change){.policy = policy, .payload = payload},
		    sizeof(struct change));
}

/* ---------------------------------------------------------------- the commands */

void
resp_exec_function_load(const struct resp_call *call)
{
	for (uint32_t i = 2; i < call->argc - 1; i++) {
		if (resp_word_is(call->argv[i], "replace"))
			continue;
		resp_error(call->conn, "ERR Unknown option given: %.*s",
		    (int)MIN(call->argv[i].len, RESP_ERROR_MAX), call->argv[i].ptr);
		return;
	}
	start(call, call->argc > 3 ? REPLACES : APPENDS, SLICE_LITERAL(""));
}

void
resp_exec_function_restore(const struct resp_call *call)
{
	const struct slice policy = call->argc > 3 ? call->argv[3] : SLICE_LITERAL("append");
	struct slice payload = call->argv[2];

	if (call->argc > 4)
		resp_subcommand_error(call);
	else if (!resp_word_is(policy, "append") && !resp_word_is(policy, "replace") &&
	    !resp_word_is(policy, "flush"))
		resp_error(call->conn,
		    "ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.");
	else if (payload.len > LIBSET_BYTES_MAX)
		resp_error(call->conn, "ERR all libraries together can have at most 4 MiB");
	else if (!library_restore_begin(&payload))
		resp_error(call->conn, "ERR DUMP payload version or checksum are wrong");
	else if (resp_word_is(policy, "flush"))
		start(call, FLUSHES, payload);
	else
		start(call, resp_word_is(policy, "append") ? APPENDS : REPLACES, payload);
}

void
resp_exec_function_delete(const struct resp_call *call)
{
	start(call, DELETES, SLICE_LITERAL(""));
}

void
resp_exec_function_flush(const struct resp_call *call)
{
	if (call->argc > 3)
		resp_subcommand_error(call);
	else if (call->argc == 3 && !resp_word_is(call->argv[2], "sync") &&
	    !resp_word_is(call->argv[2], "async"))
		resp_error(call->conn, "ERR FUNCTION FLUSH only supports SYNC|ASYNC option");
	else if (function_is_inert(call) || call->session->frame == NULL)
		resp_ok(call->conn);
	else
		start(call, FLUSHES, SLICE_LITERAL(""));
}
