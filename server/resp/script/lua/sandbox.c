/* server/resp/script/lua/sandbox.c: the globals of scripts.
 *
 * Only the base, string, table, math and bit libraries are ever opened. Scripts see each shared table
 * through an empty proxy, so nothing that one script does is visible to the next.
 */
#include <luajit-2.1/lualib.h>
#include <math.h>
#include <stdlib.h>
#include <time.h>

#include "server/resp/script/lua/impl.h"

/* Makes LuaJIT's functions those of Redis. The count hook fires only in Lua code, so a function that
 * could loop or recurse without any gets a wrapper. */
static const char adapt[] =
    "local metatable_of, weigh = ...\n"
    "local type, rawget, try, text, collect = type, rawget, pcall, tostring, collectgarbage\n"
    "local sort, concat, compile, hex = table.sort, table.concat, loadstring, bit.tohex\n"
    "dofile, loadfile, print, newproxy, getfenv, setfenv, table.move, table.clear = nil\n"
    "math.mod, string.gfind = math.fmod, string.gmatch\n"
    "local function results(ok, ...)\n"
    "  local message = not ok and type(...) == 'table' and rawget(..., 'err')\n"
    "  if type(message) == 'string' then return ok, message end\n"
    "  return ok, ...\n"
    "end\n"
    "function pcall(...) return results(try(...)) end\n"
    "function tostring(v)\n"
    "  local meta = type(v) == 'table' and metatable_of(v)\n"
    "  if not meta or rawget(meta, '__tostring') == nil then return text(v) end\n"
    "  return (rawget(meta, '__tostring')(v))\n"
    "end\n"
    "function collectgarbage(what)\n"
    "  if what == nil or what == 'collect' or what == 'count' or what == 'step' then\n"
    "    return collect(what)\n"
    "  end\n"
    "  return 0\n"
    "end\n"
    "function load(reader, name)\n"
    "  local pieces = {}\n"
    "  for piece in reader do\n"
    "    if piece == '' then break end\n"
    "    pieces[#pieces + 1] = piece\n"
    "  end\n"
    "  return compile(concat(pieces), name or '=(load)')\n"
    "end\n"
    "local function less(a, b) return a < b end\n"
    "function table.sort(t, order)\n"
    "  return sort(t, order and function(a, b) return order(a, b) end or less)\n"
    "end\n"
    "for _, name in ipairs{'create', 'wrap'} do\n"
    "  local make = coroutine[name]\n"
    "  coroutine[name] = function(f)\n"
    "    return make(type(f) == 'function' and function(...) return f(...) end)\n"
    "  end\n"
    "end\n"
    "local select = select\n"
    "for library, names in pairs{[math] = {'min', 'max'}, [bit] = {'band', 'bor', 'bxor'},\n"
    "    [string] = {'char', 'format'}, [struct] = {'pack'}} do\n"
    "  for _, name in ipairs(names) do\n"
    "    local f = library[name]\n"
    "    library[name] = function(...)\n"
    "      if select('#', ...) > 4 then weigh(...) end\n"
    "      return f(...)\n"
    "    end\n"
    "  end\n"
    "end\n"
    "function bit.tohex(x, n) return hex(x, math.max(-8, math.min(8, n or 8))) end\n";

/* Returns the proxy of the globals. */
static const char protect[] =
    "local globals, set, error, proxies, hidden = _G, setmetatable, error, {}, {}\n"
    "local READONLY = 'Attempt to modify a readonly table'\n"
    "local function refuse() error(READONLY, 2) end\n"
    "local function proxy(t, front)\n"
    "  proxies[front] = t\n"
    "  return set(front, {__index = t, __newindex = refuse, __metatable = hidden})\n"
    "end\n"
    "local function writer(f)\n"
    "  return function(t, ...)\n"
    "    if proxies[t] then error(READONLY, 2) end\n"
    "    return f(t, ...)\n"
    "  end\n"
    "end\n"
    "rawset, setmetatable, table.insert = writer(rawset), writer(set), writer(table.insert)\n"
    "getmetatable('').__metatable = proxy({}, hidden)\n"
    "for name, value in pairs(globals) do\n"
    "  if type(value) == 'table' then globals[name] = proxy(value, {}) end\n"
    "end\n"
    "server = redis\n"
    "set(globals, {__index = function(_, name)\n"
    "  name = tostring(name)\n"
    "  error(\"Script attempted to access nonexistent global variable '\" .. name .. \"'\", 2)\n"
    "end})\n"
    "return _G\n";

static int
metatable_of(lua_State *lua)
{
	return lua_getmetatable(lua, 1);
}

/* One call could convert the same long string to a number thousands of times, and cannot pause. So
 * each argument counts as a copy. */
static int
weigh(lua_State *lua)
{
	size_t size = 0;

	for (int i = lua_gettop(lua); i > 0; i--)
		size += lua_type(lua, i) == LUA_TSTRING ? lua_objlen(lua, i) : 0;
	vm_need(vm_of(lua), size);
	vm_spend(vm_of(lua), size);
	return 0;
}

static int
load_string(lua_State *lua)
{
	const struct slice text = check_slice(lua, 1);

	luaL_argcheck(lua, text.len <= SOURCE_MAX, 1, "too long");
	if (vm_compile(lua, text, luaL_optstring(lua, 2, text.ptr)) == 0)
		return 1;
	lua_pushnil(lua);
	lua_insert(lua, -2);
	return 2;
}

/* LuaJIT's would move up to 2^31 elements for a negative position, or in a sparse table. */
static int
table_insert(lua_State *lua)
{
	int end, place;

	luaL_checktype(lua, 1, LUA_TTABLE);
	if (lua_gettop(lua) != 2 && lua_gettop(lua) != 3)
		return luaL_error(lua, "wrong number of arguments to 'insert'");
	end = (int)(lua_objlen(lua, 1) + 1);
	place = lua_gettop(lua) == 3 ? luaL_checkint(lua, 2) : end;
	for (; end > place; end--) {
		vm_spend(vm_of(lua), 4);
		lua_rawgeti(lua, 1, end - 1);
		lua_rawseti(lua, 1, end);
	}
	lua_rawseti(lua, 1, place);
	return 0;
}

/* A seed gives the same numbers as in Redis, which uses rand48 too. */
static int
math_random(lua_State *lua)
{
	const double r = (double)(nrand48(vm_of(lua)->random) % INT32_MAX) / INT32_MAX;
	const int n = lua_gettop(lua);
	const double low = n == 2 ? luaL_checkint(lua, 1) : 1;
	const double high = n > 0 ? luaL_checkint(lua, n) : 1;

	if (n > 2)
		return luaL_error(lua, "wrong number of arguments");
	luaL_argcheck(lua, low <= high, n, "interval is empty");
	lua_pushnumber(lua, n == 0 ? r : floor(r * (high - low + 1)) + low);
	return 1;
}

static int
math_randomseed(lua_State *lua)
{
	const uint32_t seed = (uint32_t)truncated(luaL_checknumber(lua, 1));
	struct vm *vm = vm_of(lua);

	vm->random[0] = 0x330e;
	vm->random[1] = (unsigned short)seed;
	vm->random[2] = (unsigned short)(seed >> 16);
	vm->is_seeded = true;
	return 0;
}

/* A script stays on one worker, so other threads' CPU time does not count. */
static int
os_clock(lua_State *lua)
{
	struct timespec t = {0};

	(void)clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
	lua_pushnumber(lua, (double)t.tv_sec + (double)t.tv_nsec / 1e9);
	return 1;
}

static void
run(lua_State *lua, const char *text)
{
	ASSERT(luaL_loadbuffer(lua, text, strlen(text), "=library") == 0);
	lua_pushcfunction(lua, metatable_of);
	lua_pushcfunction(lua, weigh);
	lua_call(lua, 2, 1);
}

/* Does what `require` would. That also sets a field of `table`, which ADAPT removes. */
static void
load_table_clear(lua_State *lua)
{
	lua_getfield(lua, LUA_REGISTRYINDEX, "_PRELOAD");
	lua_getfield(lua, -1, "table.clear");
	lua_call(lua, 0, 1);
	vm_of(lua)->clear_table = lua_tocfunction(lua, -1);
	ASSERT(vm_of(lua)->clear_table != NULL);
}

void
open_sandbox(lua_State *lua)
{
	static const lua_CFunction libraries[] = {
	    luaopen_base, luaopen_string, luaopen_table, luaopen_math, luaopen_bit, NULL};
	static const luaL_Reg math[] = {
	    {"random", math_random}, {"randomseed", math_randomseed}, {0}};
	static const luaL_Reg table[] = {{"insert", table_insert}, {0}};
	static const luaL_Reg os[] = {{"clock", os_clock}, {0}};

	for (const lua_CFunction *library = libraries; *library != NULL; library++) {
		lua_pushcfunction(lua, *library);
		lua_call(lua, 0, 0);
	}
	load_table_clear(lua);
	lua_register(lua, "loadstring", load_string);
	luaL_register(lua, "math", math);
	luaL_register(lua, "table", table);
	luaL_register(lua, "os", os);
	open_patterns(lua);
	open_strings(lua);
	open_redis(lua);
	open_cjson(lua);
	open_cmsgpack(lua);
	open_struct(lua);
	lua_pushvalue(lua, LUA_GLOBALSINDEX);
	vm_of(lua)->globals = luaL_ref(lua, LUA_REGISTRYINDEX);
	run(lua, adapt);
	run(lua, protect);
	lua_replace(lua, LUA_GLOBALSINDEX);
}
