/* server/resp/script/lua/vm.c: see ../vm.h. */
#include <luajit-2.1/luajit.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include "base/fiber.h"
#include "base/monotonic.h"
#include "server/resp/program/frame.h"
#include "server/resp/script/lua/impl.h"
#include "server/settings/settings.h"

#define CHUNK_NAME "@user_script"
#define TURN_US    500u

/* LuaJIT does not limit recursion through C. The rest of the stack is for that between two checks. */
#define STACK_SIZE  ((size_t)2 << 20)
#define STACK_LIMIT ((size_t)512 << 10)

/* Instructions between two checks. One can take as long as a pass over the heap. */
#define HOOK_PERIOD       100
#define HOOK_PERIOD_LARGE 4
#define LARGE_HEAP        ((size_t)1 << 20)

/* As progress: the work between two checks, and that of a short script. */
#define CHECK_WORK  64u
#define SCRIPT_WORK 512u

/* A function of LuaJIT or cjson needs less than a millisecond for so many bytes of the heap. */
#define HEAP_PER_MS ((size_t)16 << 10)

/* A worker keeps so many interpreters with their compiled scripts. Only the first may be large. */
#define IDLE_MAX      16u
#define IDLE_HEAP_MAX ((size_t)4 << 20)

/* The upvalues of run_script. They save look-ups and allocations for each run. */
enum {
	UP_HANDLER = 1,
	UP_KEYS, /* the names of the globals */
	UP_ARGV,
	UP_SCRIPT, /* the function of vm->sha */
	UP_KEYS_TABLE,
	UP_ARGV_TABLE,
};

const bool vm_is_available = true;

/* ---------------------------------------------------------------- pausing */

void
vm_pause(struct vm *vm)
{
	fiber_pause(vm->fiber);
}

void
vm_stop(struct vm *vm, enum vm_status status)
{
	vm->status = status;
	vm_pause(vm);
	panic("a stopped script was resumed");
}

/* A switch of stacks costs more than a short command. But a command needs room on the stack, and
 * would cancel vm_expect. */
void
vm_await_reply(struct vm *vm)
{
	if (vm->heap.size > LARGE_HEAP || fiber_depth(vm->fiber) > STACK_LIMIT ||
	    !script_run_ahead(vm->program))
		vm_pause(vm);
}

static void
on_hook(lua_State *lua, lua_Debug *where UNUSED)
{
	vm_check(vm_of(lua));
}

void
vm_expect(struct vm *vm, size_t bytes)
{
	busy_expect(vm->worker, (uint32_t)(bytes / HEAP_PER_MS));
}

void
vm_check(struct vm *vm)
{
	const int period = vm->heap.size > LARGE_HEAP ? HOOK_PERIOD_LARGE : HOOK_PERIOD;

	vm->work = 0;
	progress_add(CHECK_WORK);
	if (vm->heap.size > LARGE_HEAP)
		vm_expect(vm, vm->heap.size);
	if (vm->lua != NULL && lua_gethookcount(vm->lua) != period)
		(void)lua_sethook(vm->lua, on_hook, LUA_MASKCOUNT, period);
	if (fiber_depth(vm->fiber) > STACK_LIMIT && !vm->is_in_cjson)
		vm_stop(vm, VM_TOO_DEEP);
	if (vm->is_dropped || monotonic_us() < vm->turn_ends)
		return;
	vm->turn_ends = 0;
	program_yield(vm->program);
	vm_pause(vm);
}

/* ---------------------------------------------------------------- on the interpreter's stack */

/* Lua gets the text in pieces, so that a long one takes several turns. */
static const char *
read_piece(lua_State *lua, void *context, size_t *size)
{
	struct slice *text = context;

	*size = text->len < 1024 ? text->len : 1024;
	slice_advance(text, *size);
	vm_check(vm_of(lua));
	return text->ptr - *size;
}

int
vm_compile(lua_State *lua, struct slice text, const char *name)
{
	char *copy = lua_newuserdata(lua, text.len + 1);
	int status;

	text = slice_of(copy, (size_t)(source_translate(copy, text) - copy));
	status = lua_loadx(lua, read_piece, &text, name, "t");
	lua_remove(lua, -2);
	return status;
}

/* Compiled scripts are kept in the registry, by their SHA-1. False after an error reply. */
static bool
find_script(struct vm *vm, lua_State *lua)
{
	lua_getfield(lua, LUA_REGISTRYINDEX, vm->script->sha);
	if (!lua_isnil(lua, -1))
		return true;
	if (vm_compile(lua, script_body(vm->script), CHUNK_NAME) != 0) {
		resp_error(vm->program->conn, "ERR Error compiling script (new function): %s",
		    lua_tostring(lua, -1));
		return false;
	}
	lua_pushvalue(lua, -1);
	lua_setfield(lua, LUA_REGISTRYINDEX, vm->script->sha);
	return true;
}

static bool
push_script(struct vm *vm, lua_State *lua)
{
	if (memcmp(vm->sha, vm->script->sha, SHA_LEN) != 0) {
		if (!find_script(vm, lua))
			return false;
		lua_replace(lua, lua_upvalueindex(UP_SCRIPT));
		memcpy(vm->sha, vm->script->sha, SHA_LEN);
	}
	lua_pushvalue(lua, lua_upvalueindex(UP_SCRIPT));
	return true;
}

static void
fill_array(lua_State *lua, const struct slice *words, uint32_t n)
{
	for (uint32_t i = 0; i < n; i++) {
		push_slice(lua, words[i]);
		lua_rawseti(lua, -2, (int)i + 1);
	}
}

static void
push_array(lua_State *lua, const struct slice *words, uint32_t n)
{
	lua_createtable(lua, (int)n, 0);
	fill_array(lua, words, n);
}

/* Sets the global NAME, which is UP_KEYS or UP_ARGV. The stack is empty. No script can keep a reference
 * for the next one, so the last table is emptied and used again. */
static void
set_array(struct vm *vm, lua_State *lua, int name, const struct slice *words, uint32_t n)
{
	const int table = lua_upvalueindex(name - UP_KEYS + UP_KEYS_TABLE);
	uint32_t *size = &vm->array_sizes[name - UP_KEYS];

	lua_pushvalue(lua, table);
	if (*size == n + 1 && !lua_getmetatable(lua, 1)) {
		(void)vm->clear_table(lua);
		fill_array(lua, words, n);
	} else {
		lua_rawgeti(lua, LUA_REGISTRYINDEX, vm->globals);
		lua_pushvalue(lua, lua_upvalueindex(name));
		push_array(lua, words, n);
		lua_pushvalue(lua, -1);
		lua_replace(lua, table);
		lua_rawset(lua, -3);
		*size = n + 1;
	}
	lua_settop(lua, 0);
}

/* A table that has changed its shape is not reused: the shape decides the order of `pairs`. That
 * change takes an allocation. */
static void
set_arrays(struct vm *vm, lua_State *lua)
{
	const struct resp_call *call = vm->program->call;
	const uint32_t keys = resp_key_count(call);

	if (vm->heap.has_allocated)
		vm->array_sizes[0] = vm->array_sizes[1] = 0;
	set_array(vm, lua, UP_KEYS, call->argv + 3, keys);
	set_array(vm, lua, UP_ARGV, call->argv + 3 + keys, call->argc - 3 - keys);
	vm->heap.has_allocated = false;
}

static const char *
chunk_name(const struct vm *vm)
{
	return vm->script->library != NULL ? LIBRARY_CHUNK_NAME : CHUNK_NAME;
}

/* The error handler. A tail call leaves no frame, so the line may be unknown. */
static int
note_line(lua_State *lua)
{
	struct vm *vm = vm_of(lua);
	lua_Debug frame;

	for (int level = 1; vm->line <= 0 && level < 8 && lua_getstack(lua, level, &frame); level++)
		if (lua_getinfo(lua, "Sl", &frame) && strcmp(frame.source, chunk_name(vm)) == 0)
			vm->line = frame.currentline;
	if (vm->line <= 0 && vm->script->library == NULL &&
	    memchr(vm->script->text, '\n', vm->script->len) == NULL)
		vm->line = 1;
	return 1;
}

static void
reply_error(const struct vm *vm, lua_State *lua)
{
	const bool has_code = lua_istable(lua, -1) && push_field(lua, "err", LUA_TSTRING);
	const char *text = lua_isnil(lua, -1) ? "nil" : lua_tostring(lua, -1);
	char line[16] = "?";

	if (vm->line > 0)
		(void)snprintf(line, sizeof(line), "%d", vm->line);
	resp_error(vm->program->conn, "%s%.900s script: %s, on %s:%s.", has_code ? "" : "ERR ",
	    text != NULL ? text : "unknown error", script_name(vm->script), chunk_name(vm), line);
}

/* For run_script. The globals still have the arguments of the last script, which may be another user's. */
static int
run_function(struct vm *vm, lua_State *lua)
{
	const struct resp_call *call = vm->program->call;
	const uint32_t keys = resp_key_count(call);

	lua_rawgeti(lua, LUA_REGISTRYINDEX, vm->globals);
	for (int upvalue = UP_KEYS; upvalue <= UP_ARGV; upvalue++) {
		lua_pushvalue(lua, lua_upvalueindex(upvalue));
		lua_pushnil(lua);
		lua_rawset(lua, -3);
		vm->array_sizes[upvalue - UP_KEYS] = 0;
	}
	if (vm->registered != NULL) {
		load_library(vm, lua);
	} else if (push_function(vm, lua)) {
		push_array(lua, call->argv + 3, keys);
		push_array(lua, call->argv + 3 + keys, call->argc - 3 - keys);
		if (lua_pcall(lua, 2, 1, 1) == 0)
			reply_value(lua, 0);
		else
			reply_error(vm, lua);
	}
	return 0;
}

static int
run_script(lua_State *lua)
{
	struct vm *vm = vm_of(lua);
	const bool is_function = vm->script->library != NULL || vm->registered != NULL;

	if (!is_function && !vm->only_compiles)
		set_arrays(vm, lua);
	lua_pushvalue(lua, lua_upvalueindex(UP_HANDLER));
	if (is_function)
		return run_function(vm, lua);
	if (!push_script(vm, lua))
		return 0;
	if (!load_relaxed(&vm->script->compiles)) /* all workers read this cache line */
		store_relaxed(&vm->script->compiles, true);
	if (vm->only_compiles)
		return 0;
	if (lua_pcall(lua, 0, 1, 1) == 0)
		reply_value(lua, 0);
	else
		reply_error(vm, lua);
	return 0;
}

static int
set_up(lua_State *lua)
{
	(void)luaJIT_setmode(lua, 0, LUAJIT_MODE_ENGINE | LUAJIT_MODE_OFF);
	(void)lua_sethook(lua, on_hook, LUA_MASKCOUNT, HOOK_PERIOD);
	open_sandbox(lua);
	lua_pushcfunction(lua, note_line);
	lua_pushliteral(lua, "KEYS");
	lua_pushliteral(lua, "ARGV");
	lua_settop(lua, lua_gettop(lua) + UP_ARGV_TABLE - UP_ARGV);
	lua_pushcclosure(lua, run_script, UP_ARGV_TABLE);
	vm_of(lua)->main = luaL_ref(lua, LUA_REGISTRYINDEX);
	return 0;
}

static void
serve(void *argument)
{
	struct vm *vm = argument;

	if (!heap_init(vm) || (vm->lua = lua_newstate(heap_resize, vm)) == NULL ||
	    lua_cpcall(vm->lua, set_up, NULL) != 0)
		vm_stop(vm, VM_NO_MEMORY);
	for (;;) {
		lua_rawgeti(vm->lua, LUA_REGISTRYINDEX, vm->main);
		if (lua_pcall(vm->lua, 0, 0, 0) != 0)
			vm_stop(vm, VM_TOO_DEEP);
		vm->status = VM_DONE;
		vm_pause(vm);
	}
}

/* ---------------------------------------------------------------- on the worker's stack */

static struct vm *
vm_new(struct worker *w)
{
	struct vm *vm = calloc(1, sizeof(*vm));

	if (vm == NULL || (vm->fiber = fiber_new(STACK_SIZE, serve, vm)) == NULL) {
		free(vm);
		return NULL;
	}
	vm->worker = w;
	vm->is_seeded = true;
	return vm;
}

static void
vm_free(struct vm *vm)
{
	vm->is_dropped = true;
	if (vm->is_in_cjson && vm->status == VM_PAUSED)
		fiber_resume(vm->fiber);
	fiber_free(&vm->fiber);
	heap_fini(vm);
	free(vm);
}

/* NULL if there is none. */
static struct vm *
take_idle(struct program_worker *pw)
{
	struct vm *vm = pw->idle;

	if (vm != NULL) {
		pw->idle = vm->next;
		pw->idle_count--;
	}
	return vm;
}

struct vm *
vm_begin(struct program *p, struct script *script, bool only_compiles)
{
	struct worker *w = p->conn->worker;
	struct vm *vm = take_idle(w->programs);

	if (vm == NULL && (vm = vm_new(w)) == NULL)
		return NULL;
	if (vm->is_seeded)
		vm->is_seeded = getrandom(vm->random, sizeof(vm->random), GRND_NONBLOCK) < 0;
	vm->program = p;
	vm->script = script;
	vm->only_compiles = only_compiles;
	vm->registered = NULL;
	vm->status = VM_PAUSED;
	vm->limit = load_relaxed(&w->server->settings->script_memory);
	vm_allow(vm, p->call->cmd->resp.bytes.len);
	vm->turn_ends = 0;
	vm->line = 0;
	progress_add(SCRIPT_WORK);
	return vm;
}

struct vm *
vm_begin_library(struct program *p, struct script *library, struct buffer *registered)
{
	struct vm *vm = vm_begin(p, library, false);

	if (vm != NULL)
		vm->registered = registered;
	return vm;
}

enum vm_status
vm_resume(struct vm *vm, uint64_t now)
{
	ASSERT(vm->status == VM_PAUSED);
	if (vm->turn_ends == 0)
		vm->turn_ends = now + TURN_US;
	if (unlikely(vm->heap.size > LARGE_HEAP))
		vm_expect(vm, vm->heap.size);
	fiber_resume(vm->fiber);
	if (unlikely(vm->worker->busy.call != 0))
		vm_expect(vm, 0);
	return vm->status;
}

void
vm_end(struct vm **interpreter)
{
	struct vm *vm = *interpreter;
	struct program_worker *pw;

	*interpreter = NULL;
	if (vm == NULL)
		return;
	pw = vm->worker->programs;
	if (vm->status != VM_DONE || vm->is_spoiled || pw->idle_count == IDLE_MAX ||
	    vm->heap.size > (pw->idle == NULL ? IDLE_HEAP_MAX : LARGE_HEAP) ||
	    vm->heap.size > vm->limit / 4) {
		vm_free(vm);
		return;
	}
	vm->next = pw->idle;
	pw->idle = vm;
	pw->idle_count++;
}

void
vm_worker_fini(struct worker *w)
{
	struct vm *vm;

	while ((vm = take_idle(w->programs)) != NULL)
		vm_free(vm);
}
