/* server/resp/function/list.c: FUNCTION LIST and DUMP, as programs. */
#include "base/glob.h"
#include "server/resp/admin/tools.h"
#include "server/resp/function/impl.h"
#include "server/resp/program.h"

struct listing {
	bool has_fetched;
	bool with_code;
	uint32_t pattern; /* its index in argv; 0: there is none */
};

/* Returns a reference to the latest libset. NULL if the program has to return first. */
static struct libset *
latest(struct program *p, struct listing *l)
{
	if (!l->has_fetched && !functions_are_current(p->conn->worker)) {
		l->has_fetched = true;
		PROGRAM_CALL(p, SLICE_LITERAL("FETCH_FUNCTIONS"));
		return NULL;
	}
	return program_passes_error(p) ? NULL : functions_libset(functions_of(p->conn->worker));
}

static void
reply_function(struct conn *c, const struct function *function)
{
	const unsigned flags = function->flags & ((1u << FUNCTION_FLAGS) - 1);

	resp_map(c, 3);
	resp_bulk_string(c, "name");
	resp_bulk(c, function->name);
	resp_bulk_string(c, "description");
	if (function->flags & FUNCTION_IS_DESCRIBED)
		resp_bulk(c, function->description);
	else
		resp_null(c);
	resp_bulk_string(c, "flags");
	resp_set(c, (size_t)__builtin_popcount(flags));
	for (unsigned i = 0; i < FUNCTION_FLAGS; i++)
		if (flags & 1u << i)
			resp_simple(c, function_flag_names[i]);
}

static void
reply_library(struct conn *c, const struct library *library, bool with_code)
{
	struct function function;
	size_t count = 0;

	resp_map(c, with_code ? 4 : 3);
	resp_bulk_string(c, "library_name");
	resp_bulk(c, library->name);
	resp_bulk_string(c, "engine");
	resp_bulk_string(c, "LUA");
	resp_bulk_string(c, "functions");
	for (struct slice rest = library->functions; libset_take_function(&rest, &function);)
		count++;
	resp_array(c, count);
	for (struct slice rest = library->functions; libset_take_function(&rest, &function);)
		reply_function(c, &function);
	if (!with_code)
		return;
	resp_bulk_string(c, "library_code");
	resp_bulk(c, library->code);
}

static void
reply_list(struct program *p, const struct listing *l, const struct libset *r)
{
	bool matches[LIBRARIES_MAX] = {false};
	struct library library;
	size_t count = 0, i = 0;

	for (struct slice rest = r->libraries; libset_take_library(&rest, &library); i++) {
		matches[i] =
		    l->pattern == 0 || glob_match_nocase(p->call->argv[l->pattern], library.name);
		count += matches[i];
	}
	resp_array(p->conn, count);
	i = 0;
	for (struct slice rest = r->libraries; libset_take_library(&rest, &library); i++)
		if (matches[i])
			reply_library(p->conn, &library, l->with_code);
}

static void
list_resume(struct program *p, void *state)
{
	struct libset *r = latest(p, state);

	if (r != NULL && program_reserve(p, libset_record_size(r)))
		reply_list(p, state, r);
	libset_release(&r);
}

/* If it returns false, it has replied. */
static bool
parse_list(const struct resp_call *call, struct listing *l)
{
	for (uint32_t i = 2; i < call->argc; i++) {
		const struct slice word = call->argv[i];

		if (!l->with_code && resp_word_is(word, "withcode")) {
			l->with_code = true;
		} else if (l->pattern != 0 || !resp_word_is(word, "libraryname")) {
			resp_error(
			    call->conn, "ERR Unknown argument %.*s", resp_shown(word), word.ptr);
			return false;
		} else if ((l->pattern = ++i) == call->argc) {
			resp_error(call->conn, "ERR library name argument was not given");
			return false;
		} else if (call->argv[i].len > 2 * (size_t)LIBRARY_NAME_MAX) {
			resp_error(call->conn, "ERR the pattern is too long");
			return false;
		}
	}
	return true;
}

void
resp_exec_function_list(const struct resp_call *call)
{
	static const struct program_ops ops = {list_resume, NULL};
	struct listing l = {0};

	if (function_is_inert(call) || call->session->frame == NULL)
		resp_array(call->conn, 0);
	else if (parse_list(call, &l))
		program_start(call, &ops, &l, sizeof(l));
}

static void
dump_resume(struct program *p, void *state)
{
	struct libset *r = latest(p, state);
	struct buffer payload = {0};

	if (r != NULL && program_reserve(p, libset_record_size(r))) {
		libset_dump(r, &payload);
		if (payload.failed)
			resp_memory_error(p->conn);
		else
			resp_bulk(p->conn, buffer_bytes(&payload));
	}
	buffer_fini(&payload);
	libset_release(&r);
}

void
resp_exec_function_dump(const struct resp_call *call)
{
	static const struct program_ops ops = {dump_resume, NULL};

	program_start(call, &ops, &(struct listing){0}, sizeof(struct listing));
}
