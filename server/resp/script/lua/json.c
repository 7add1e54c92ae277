/* server/resp/script/lua/json.c: lua-cjson within a script's limits.
 *
 * The library takes its buffers from malloc, and exits if that fails. So each call is measured first,
 * and then runs to its end.
 */
#include "server/resp/script/lua/impl.h"
#include "server/settings/settings.h"

/* What a value is taken to need. This also limits the time of an encoding, which cannot pause. */
#define VALUE_SIZE 64u

/* For that reason, an encoding gets only so much of the default --script-memory. */
#define ENCODING_MAX ((size_t)64 << 20)

int luaopen_cjson(lua_State *lua);

static void
leave_cjson(struct vm *vm)
{
	vm->is_in_cjson = false;
	if (vm->is_dropped)
		vm_stop(vm, VM_NO_MEMORY);
	vm_need(vm, 0);
}

/* Calls the library's function, which is the upvalue. */
static int
call_cjson(lua_State *lua)
{
	int status;

	lua_pushvalue(lua, lua_upvalueindex(1));
	lua_insert(lua, 1);
	vm_of(lua)->is_in_cjson = true;
	vm_expect(vm_of(lua), vm_of(lua)->limit);
	status = lua_pcall(lua, lua_gettop(lua) - 1, LUA_MULTRET, 0);
	leave_cjson(vm_of(lua));
	return status == 0 ? lua_gettop(lua) : luaL_error(lua, "%s", lua_tostring(lua, -1));
}

/* Pops a value, and adds the size of its encoding. A table may be reached on many paths. With other
 * settings than the defaults, the gaps of any sparse array may be filled. */
static void
measure(lua_State *lua, size_t *size, int depth) /* NOLINT(misc-no-recursion) */
{
	struct vm *vm = vm_of(lua);
	double last = 0;

	*size += VALUE_SIZE + (lua_type(lua, -1) == LUA_TSTRING ? 2 * lua_objlen(lua, -1) : 0);
	vm_spend(vm, 16);
	if (lua_istable(lua, -1)) {
		if (depth > VM_DEPTH_MAX || !lua_checkstack(lua, 4))
			(void)luaL_error(lua, "Cannot serialise, excessive nesting (%d)", depth);
		for (lua_pushnil(lua); lua_next(lua, -2); measure(lua, size, depth + 1))
			if (lua_type(lua, -2) == LUA_TSTRING)
				*size += 2 * lua_objlen(lua, -2);
			else if (vm->fills_gaps && lua_tonumber(lua, -2) > last)
				last = lua_tonumber(lua, -2);
	}
	*size += sizeof("null") * (size_t)(last < INT32_MAX ? last : INT32_MAX);
	if (*size > ENCODING_MAX &&
	    !load_relaxed(&vm->worker->server->settings->given[SETTING_script_memory]))
		vm_stop(vm, VM_OVER_LIMIT);
	vm_need(vm, *size);
	lua_pop(lua, 1);
}

/* The length of JSON up to and with its next sign that is not in a string. */
static size_t
through_sign(struct slice json)
{
	bool is_quoted = false;

	for (size_t i = 0; i < json.len; i++) {
		const char c = json.ptr[i];

		if (!is_quoted && (c == ',' || c == '{' || c == '}' || c == '[' || c == ']'))
			return i + 1;
		is_quoted ^= c == '"';
		i += c == '\\';
	}
	return json.len;
}

/* Pushes JSON, which the library has written, with sorted objects. Meanwhile the stack has a table for
 * each open object, and nil for each open array. Every field ends with a comma until it is sorted. */
static void
push_sorted(lua_State *lua, struct slice json)
{
	struct vm *vm = vm_of(lua);

	for (vm->scratch_len = 0; json.len > 0;) {
		const size_t n = through_sign(json);
		const char sign = json.ptr[n - 1];

		memcpy(scratch_extend(vm, n), json.ptr, n);
		slice_advance(&json, n);
		luaL_checkstack(lua, 4, "cjson");
		if (sign == '[') {
			lua_pushnil(lua);
		} else if (sign == ']') {
			lua_pop(lua, 1);
		} else if (sign == '{') {
			lua_createtable(lua, 4, 0);
		} else if (sign == '}') {
			vm->scratch[vm->scratch_len - 1] = ',';
			fields_sort(lua);
			vm->scratch[vm->scratch_len - 1] = '}';
		}
		if ((sign == '{' || sign == ',') && lua_istable(lua, -1))
			fields_begin_next(lua, lua_gettop(lua));
	}
	lua_pushlstring(lua, vm->scratch, vm->scratch_len);
}

static int
encode(lua_State *lua)
{
	size_t size = 0;

	luaL_argcheck(lua, lua_gettop(lua) == 1, 1, "expected 1 argument");
	lua_pushvalue(lua, 1);
	measure(lua, &size, 1);
	(void)call_cjson(lua);
	if (strchr(lua_tostring(lua, 1), '{') != NULL)
		push_sorted(lua, check_slice(lua, 1));
	return 1;
}

static int
decode(lua_State *lua)
{
	const struct slice text = check_slice(lua, 1);
	size_t size = 2 * text.len;

	for (size_t i = 0; i < text.len; i++)
		if (text.ptr[i] == '[' || text.ptr[i] == '{' || text.ptr[i] == ',')
			size += text.ptr[i] == ',' ? VALUE_SIZE / 4 : VALUE_SIZE;
	vm_need(vm_of(lua), size);
	return call_cjson(lua);
}

/* A setting ends with its script. No depth may exceed the stack. */
static int
configure(lua_State *lua)
{
	struct vm *vm = vm_of(lua);

	vm->is_spoiled |= lua_gettop(lua) > 0;
	vm->fills_gaps |= lua_gettop(lua) > 1;
	if (lua_isnumber(lua, 1) &&
	    !(lua_tonumber(lua, 1) >= 0 && lua_tonumber(lua, 1) <= VM_DEPTH_MAX)) {
		lua_pushinteger(lua, VM_DEPTH_MAX);
		lua_replace(lua, 1);
	}
	return call_cjson(lua);
}

/* A kept buffer would outlive the heap. */
static int
keep_no_buffer(lua_State *lua)
{
	lua_pushboolean(lua, false);
	return 1;
}

void
open_cjson(lua_State *lua)
{
	static const luaL_Reg wrappers[] = {{"encode", encode}, {"decode", decode},
	    {"encode_sparse_array", configure}, {"encode_max_depth", configure},
	    {"decode_max_depth", configure}, {"encode_number_precision", configure},
	    {"encode_invalid_numbers", configure}, {"decode_invalid_numbers", configure},
	    {"encode_keep_buffer", keep_no_buffer}, {"null", NULL}, {"_NAME", NULL},
	    {"_VERSION", NULL}, {0}};

	vm_of(lua)->is_in_cjson = true;
	lua_pushcfunction(lua, luaopen_cjson);
	lua_call(lua, 0, 1);
	lua_getfield(lua, -1, "encode_keep_buffer");
	lua_pushboolean(lua, false);
	lua_call(lua, 1, 0);
	leave_cjson(vm_of(lua));
	lua_newtable(lua);
	for (const luaL_Reg *w = wrappers; w->name != NULL; w++) {
		lua_getfield(lua, -2, w->name);
		if (w->func != NULL)
			lua_pushcclosure(lua, w->func, 1);
		lua_setfield(lua, -2, w->name);
	}
	lua_setglobal(lua, "cjson");
}
