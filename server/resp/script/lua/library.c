/* server/resp/script/lua/library.c: runs the code of a library, which registers functions.
 *
 * An *instance* is the table of callbacks that one run has registered. Its local variables can keep
 * state, so an interpreter has an instance for each user, in its registry by [SHA-1][user name].
 */
#include <string.h>
#include <strings.h>

#include "server/resp/function/libset.h"
#include "server/resp/program/frame.h"
#include "server/resp/script/lua/impl.h"

#define ENVIRONMENT_NAME "=library"

/* The arguments of register_function, once they are in order. */
enum { ARG_NAME = 1, ARG_CALLBACK, ARG_DESCRIPTION, ARG_FLAGS, ARG_TABLE };

/* ---------------------------------------------------------------- register_function */

static int
raise_error(lua_State *lua, const char *message)
{
	lua_pushfstring(lua, "ERR %s", message);
	wrap_in_table(lua, "err");
	return lua_error(lua);
}

/* A key and its value are on top. Pops the value. */
static void
take_named_argument(lua_State *lua)
{
	static const struct {
		const char *name, *error;
		int type;
	} rows[] = {{"function_name",
			"function_name argument given to server.register_function must be a string",
			LUA_TSTRING},
	    {"callback", "callback argument given to server.register_function must be a function",
		LUA_TFUNCTION},
	    {"description",
		"description argument given to server.register_function must be a string",
		LUA_TSTRING},
	    {"flags",
		"flags argument to server.register_function must be a table representing function flags",
		LUA_TTABLE}};

	if (!lua_isstring(lua, -2))
		(void)raise_error(
		    lua, "named argument key given to server.register_function is not a string");
	for (int i = 0; i < ARG_FLAGS && lua_type(lua, -2) == LUA_TSTRING; i++) {
		if (strcasecmp(lua_tostring(lua, -2), rows[i].name) != 0)
			continue;
		if ((lua_isstring(lua, -1) ? LUA_TSTRING : lua_type(lua, -1)) != rows[i].type)
			(void)raise_error(lua, rows[i].error);
		lua_replace(lua, ARG_NAME + i);
		return;
	}
	(void)raise_error(lua, "unknown argument given to server.register_function");
}

static void
take_named_arguments(lua_State *lua)
{
	if (!lua_istable(lua, 1))
		(void)raise_error(lua,
		    "calling server.register_function with a single argument is only applicable to "
		    "Lua table (representing named arguments).");
	for (int i = ARG_NAME; i < ARG_TABLE; i++) {
		lua_pushnil(lua);
		lua_insert(lua, 1);
	}
	for (lua_pushnil(lua); lua_next(lua, ARG_TABLE) != 0;)
		take_named_argument(lua);
	if (lua_isnil(lua, ARG_NAME))
		(void)raise_error(
		    lua, "server.register_function must get a function name argument");
	if (lua_isnil(lua, ARG_CALLBACK))
		(void)raise_error(lua, "server.register_function must get a callback argument");
}

static void
take_arguments(lua_State *lua)
{
	if (lua_gettop(lua) == 1)
		take_named_arguments(lua);
	else if (lua_gettop(lua) != 2)
		(void)raise_error(lua, "wrong number of arguments to server.register_function");
	else if (!lua_isstring(lua, ARG_NAME))
		(void)raise_error(
		    lua, "first argument to server.register_function must be a string");
	else if (!lua_isfunction(lua, ARG_CALLBACK))
		(void)raise_error(
		    lua, "second argument to server.register_function must be a function");
	lua_settop(lua, ARG_FLAGS);
}

static uint8_t
flags_of(lua_State *lua)
{
	uint8_t flags = lua_isnil(lua, ARG_DESCRIPTION) ? 0 : FUNCTION_IS_DESCRIBED;

	for (int i = 1; !lua_isnil(lua, ARG_FLAGS); i++) {
		unsigned bit = 0;

		lua_rawgeti(lua, ARG_FLAGS, i);
		if (lua_isnil(lua, -1))
			break;
		while (bit < FUNCTION_FLAGS &&
		    (!lua_isstring(lua, -1) ||
			strcasecmp(lua_tostring(lua, -1), function_flag_names[bit]) != 0))
			bit++;
		if (bit == FUNCTION_FLAGS)
			(void)raise_error(lua, "unknown flag given");
		flags |= (uint8_t)(1u << bit);
		lua_pop(lua, 1);
		vm_spend(vm_of(lua), 16);
	}
	return flags;
}

/* Its upvalue is the instance. */
static int
register_function(lua_State *lua)
{
	struct vm *vm = vm_of(lua);
	struct function f = {.description = SLICE_LITERAL("")};

	if (!vm->is_loading)
		return raise_error(
		    lua, "server.register_function can only be called on FUNCTION LOAD command");
	take_arguments(lua);
	f.flags = flags_of(lua);
	f.name = check_slice(lua, ARG_NAME);
	if (!lua_isnil(lua, ARG_DESCRIPTION))
		f.description = check_slice(lua, ARG_DESCRIPTION);
	if (f.name.len > LIBRARY_NAME_MAX)
		return raise_error(lua, "the name of a function can have at most 200 bytes");
	if (!library_name_is_valid(f.name))
		return raise_error(lua, LIBRARY_BAD_NAME);
	lua_pushvalue(lua, ARG_NAME);
	lua_rawget(lua, lua_upvalueindex(1));
	if (!lua_isnil(lua, -1))
		return raise_error(lua, "Function already exists in the library");
	if (vm->registered != NULL && vm->registered->len + f.description.len > LIBSET_BYTES_MAX)
		return raise_error(lua, "all libraries together can have at most 4 MiB");
	if (vm->registered != NULL)
		libset_append_function(vm->registered, &f);
	lua_settop(lua, ARG_CALLBACK);
	lua_rawset(lua, lua_upvalueindex(1));
	return 0;
}

/* ---------------------------------------------------------------- instances */

/* Its arguments are the instance's register_function, the table `redis`, and the metatable of _G. It
 * returns the globals of a library while it is loaded. */
static const char environment[] =
    "local register, redis, shared = ...\n"
    "local function sealed(t)\n"
    "  setmetatable(t, {__index = function(_, name)\n"
    "    name = tostring(name)\n"
    "    error(\"Script attempted to access nonexistent global variable '\" .. name .. \"'\", 2)\n"
    "  end})\n"
    "  return setmetatable({},\n"
    "    {__index = t, __newindex = shared.__newindex, __metatable = shared.__metatable})\n"
    "end\n"
    "local api = {register_function = register}\n"
    "for _, name in ipairs{'log', 'LOG_DEBUG', 'LOG_VERBOSE', 'LOG_NOTICE', 'LOG_WARNING',\n"
    "    'REDIS_VERSION', 'REDIS_VERSION_NUM', 'SERVER_NAME', 'VALKEY_VERSION',\n"
    "    'VALKEY_VERSION_NUM'} do\n"
    "  api[name] = redis[name]\n"
    "end\n"
    "api = sealed(api)\n"
    "return sealed{redis = api, server = api}\n";

static void
push_shared_metatable(lua_State *lua)
{
	const int found = lua_getmetatable(lua, LUA_GLOBALSINDEX);

	ASSERT(found);
}

/* Pushes the compiled `environment`, which is longer than many a library. The registry keeps it. */
static void
push_environment_maker(lua_State *lua)
{
	int status;

	lua_getfield(lua, LUA_REGISTRYINDEX, ENVIRONMENT_NAME);
	if (!lua_isnil(lua, -1))
		return;
	lua_pop(lua, 1);
	status = luaL_loadbuffer(lua, environment, sizeof(environment) - 1, ENVIRONMENT_NAME);
	ASSERT(status == 0);
	lua_pushvalue(lua, -1);
	lua_setfield(lua, LUA_REGISTRYINDEX, ENVIRONMENT_NAME);
}

static void
push_environment(lua_State *lua, int instance)
{
	push_environment_maker(lua);
	lua_pushvalue(lua, instance);
	lua_pushcclosure(lua, register_function, 1);
	lua_getglobal(lua, "redis");
	push_shared_metatable(lua);
	lua_call(lua, 3, 1);
}

/* Pushes a new instance of LIBRARY. False after an error reply. */
static bool
push_new_instance(struct vm *vm, lua_State *lua, const struct script *library)
{
	const int instance = lua_gettop(lua) + 1, globals = instance + 1;
	struct conn *c = vm->program->conn;
	const char *text;
	bool has_code;

	lua_newtable(lua);
	push_environment(lua, instance);
	if (vm_compile(lua, script_body(library), LIBRARY_CHUNK_NAME) != 0) {
		resp_error(c, "ERR Error compiling function: %s", lua_tostring(lua, -1));
		return false;
	}
	lua_pushvalue(lua, globals);
	(void)lua_setfenv(lua, -2);
	vm->is_loading = true;
	if (lua_pcall(lua, 0, 0, 0) == 0) {
		vm->is_loading = false;
		push_shared_metatable(lua);
		(void)lua_setmetatable(lua, globals);
		lua_settop(lua, instance);
		return true;
	}
	vm->is_loading = false;
	has_code = lua_istable(lua, -1) && push_field(lua, "err", LUA_TSTRING);
	text = lua_tostring(lua, -1);
	resp_error(c, "ERR Error registering functions: %s%.900s", has_code ? "" : "ERR ",
	    text != NULL ? text : "unknown error");
	return false;
}

static bool
push_instance(struct vm *vm, lua_State *lua, const struct script *library)
{
	const struct slice user = frame_of(vm->program)->context->user.name;
	char key[1 + SHA_LEN + USER_TEXT_MAX] = "#";

	ASSERT(user.len <= USER_TEXT_MAX);
	memcpy(key + 1, library->sha, SHA_LEN);
	if (user.len > 0)
		memcpy(key + 1 + SHA_LEN, user.ptr, user.len);
	lua_pushlstring(lua, key, 1 + SHA_LEN + user.len);
	lua_pushvalue(lua, -1);
	lua_rawget(lua, LUA_REGISTRYINDEX);
	if (!lua_isnil(lua, -1))
		return true;
	lua_pop(lua, 1);
	if (!push_new_instance(vm, lua, library))
		return false;
	lua_pushvalue(lua, -2);
	lua_pushvalue(lua, -2);
	lua_rawset(lua, LUA_REGISTRYINDEX);
	return true;
}

void
load_library(struct vm *vm, lua_State *lua)
{
	(void)push_new_instance(vm, lua, vm->script);
}

bool
push_function(struct vm *vm, lua_State *lua)
{
	if (!push_instance(vm, lua, vm->script->library))
		return false;
	lua_pushlstring(lua, vm->script->text, vm->script->len);
	lua_rawget(lua, -2);
	return true;
}
