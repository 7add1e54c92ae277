/* server/resp/script/lua/impl.h: between the files of the interpreter (../vm.h).
 *
 * Code on the interpreter's stack may pause or stop for good in any call of Lua, vm_spend or vm_need.
 * So it must hold no lock, and no memory but the heap's.
 */
#ifndef SERVER_RESP_SCRIPT_LUA_IMPL_H
#define SERVER_RESP_SCRIPT_LUA_IMPL_H

#include <luajit-2.1/lauxlib.h>
#include <luajit-2.1/lua.h>
#include <sys/queue.h>

#include "server/resp/script/vm.h"

/* The nesting of tables that is converted to or from another format. */
#define VM_DEPTH_MAX 1000

#define LIBRARY_CHUNK_NAME "@user_function"

#define HEAP_GRAIN     16u
#define HEAP_SMALL_MAX 512u

struct heap {
	lua_State *arena; /* only its allocator is used; NULL = malloc */
	LIST_HEAD(, heap_block) blocks;
	void *unused[HEAP_SMALL_MAX / HEAP_GRAIN + 1]; /* lists, by size */
	char *rest;                                    /* of the newest block for small objects */
	size_t rest_size;
	size_t size;        /* of all blocks */
	bool has_allocated; /* since KEYS and ARGV were set, except for replies of commands */
};

struct vm {
	struct worker *worker;
	struct vm *next; /* idle */
	struct fiber *fiber;
	struct heap heap;
	lua_State *lua;
	int globals, main; /* references: the table behind _G; the function that runs a script */
	lua_CFunction clear_table; /* LuaJIT's table.clear; empties the table at index 1 */
	unsigned short random[3];
	bool is_seeded;  /* by a script */
	bool fills_gaps; /* cjson's limits for sparse arrays were changed */
	bool is_spoiled; /* it must not serve another script */

	/* Of the last script. */
	char sha[SHA_LEN];
	uint32_t array_sizes[2]; /* KEYS and ARGV, plus 1; 0 = the next script gets a new table */

	/* For functions that call no Lua code while they build a string. */
	char *scratch;
	size_t scratch_len, scratch_size;

	/* The present script. */
	struct program *program;
	struct script *script;
	bool only_compiles, only_asks;
	struct buffer *registered; /* set by vm_begin_library */
	bool is_loading;           /* the code of a library runs, not one of its functions */
	enum vm_status status;
	size_t limit;       /* of the heap */
	size_t work;        /* since the last look at the clock */
	uint64_t turn_ends; /* as monotonic_us; 0 = a turn begins */
	int line;           /* of its error; 0 = unknown */
	bool is_in_cjson;   /* which has memory from malloc, so it must not stop */
	bool is_dropped;    /* it stops when it leaves cjson */
};

static inline struct vm *
vm_of(lua_State *lua)
{
	void *vm;

	(void)lua_getallocf(lua, &vm);
	return vm;
}

static inline struct slice
check_slice(lua_State *lua, int index)
{
	struct slice s;

	s.ptr = luaL_checklstring(lua, index, &s.len);
	return s;
}

static inline void
push_slice(lua_State *lua, struct slice s)
{
	lua_pushlstring(lua, s.ptr, s.len);
}

/* X without its fraction. Out of range it is INT64_MIN, as in Redis on x86. */
static inline int64_t
truncated(double x)
{
	return x >= -0x1p63 && x < 0x1p63 ? (int64_t)x : INT64_MIN;
}

/* ---------------------------------------------------------------- vm.c */

/* Returns from vm_resume with VM_PAUSED; or with STATUS, for good. */
void vm_pause(struct vm *vm);
_Noreturn void vm_stop(struct vm *vm, enum vm_status status);

/* Returns when the command that the script has issued has its reply. */
void vm_await_reply(struct vm *vm);

/* Until the next check, library functions may work through BYTES without a pause (core/busy.h). */
void vm_expect(struct vm *vm, size_t bytes);

/* Yields if the turn is over, and stops if the stack is too deep. */
void vm_check(struct vm *vm);

/* Counts WORK, in units of a few nanoseconds. */
static inline void
vm_spend(struct vm *vm, size_t work)
{
	if ((vm->work += work) > 4096)
		vm_check(vm);
}

/* Pushes the function with TEXT, or an error message, and returns Lua's status. */
int vm_compile(lua_State *lua, struct slice text, const char *name);

/* ---------------------------------------------------------------- heap.c */

/* False if memory is out. */
bool heap_init(struct vm *vm);

/* lua_Alloc for a struct vm. It never fails: it stops the script. */
void *heap_resize(void *context, void *old, size_t old_size, size_t size);
void heap_fini(struct vm *vm);

/* Stops the script unless it may have N bytes beside its heap. */
void vm_need(struct vm *vm, size_t n);

/* Raises the default limit for SIZE bytes of arguments or replies, such as a million keys to delete. */
void vm_allow(struct vm *vm, size_t size);

/* Appends N bytes to vm->scratch, for the caller to write. */
char *scratch_extend(struct vm *vm, size_t n);

/* ---------------------------------------------------------------- library.c */

/* Runs vm->script, which is a library. */
void load_library(struct vm *vm, lua_State *lua);

/* Pushes some values, and last the callback of vm->script, which is a function. False after an error
 * reply. */
bool push_function(struct vm *vm, lua_State *lua);

/* ---------------------------------------------------------------- fields.c */

/* Notes that a field begins at the end of vm->scratch. STARTS is the positive index of a table. */
void fields_begin_next(lua_State *lua, int starts);

/* Pops that table, and sorts its fields by their bytes. It needs three slots on the stack. */
void fields_sort(lua_State *lua);

/* ---------------------------------------------------------------- convert.c */

/* Pushes the value of the next reply in *REPLY. */
void push_reply(lua_State *lua, struct slice *reply);

/* Replaces the top of the stack by a table that has it as FIELD. */
void wrap_in_table(lua_State *lua, const char *field);

/* Pushes FIELD of the table on top, and returns true, if it has the Lua TYPE. No metamethod runs. */
bool push_field(lua_State *lua, const char *field, int type);

/* Pops a value, and writes it as the script's reply. */
void reply_value(lua_State *lua, int depth);

/* ---------------------------------------------------------------- struct.c */

/* Numbers of WIDTH bytes, and their bits. */
uint64_t float_bits(double x, size_t width);
double float_of_bits(uint64_t bits, size_t width);
int64_t sign_extended(uint64_t bits, size_t width);

/* ---------------------------------------------------------------- libraries */

/* Each sets globals. open_sandbox calls the others, and sets vm->globals and vm->clear_table. */
void open_sandbox(lua_State *lua);
void open_redis(lua_State *lua);
void open_patterns(lua_State *lua);
void open_strings(lua_State *lua);
void open_cjson(lua_State *lua);
void open_cmsgpack(lua_State *lua);
void open_struct(lua_State *lua);

#endif
