/* server/resp/script/lua/strings.c: string functions in which LuaJIT differs from Lua 5.1.
 *
 * LuaJIT cuts positions to 32 bits, and rounds a half away from zero where printf rounds to even. */
#include <stdio.h>
#include <string.h>

#include "server/resp/script/lua/impl.h"

/* Flags, a width and a precision of two digits each, and the conversion. */
#define DIRECTIVE_MAX 16u

/* The position in argument INDEX, or FALLBACK, from the start of a string of LEN bytes. */
static int64_t
position_of(lua_State *lua, int index, lua_Number fallback, size_t len)
{
	const int64_t position = truncated(luaL_optnumber(lua, index, fallback));

	if (position >= 0)
		return position;
	return position < -(int64_t)len ? 0 : (int64_t)len + position + 1;
}

/* The part of argument 1 from FIRST to LAST. */
static struct slice
range_of(struct slice s, int64_t first, int64_t last)
{
	first = first < 1 ? 1 : first;
	last = last > (int64_t)s.len ? (int64_t)s.len : last;
	return first > last ? slice_of(s.ptr, 0)
			    : slice_of(s.ptr + first - 1, (size_t)(last - first + 1));
}

static int
string_sub(lua_State *lua)
{
	const struct slice s = check_slice(lua, 1);

	(void)luaL_checknumber(lua, 2);
	push_slice(lua, range_of(s, position_of(lua, 2, 1, s.len), position_of(lua, 3, -1, s.len)));
	return 1;
}

static int
string_byte(lua_State *lua)
{
	const struct slice s = check_slice(lua, 1);
	const int64_t first = position_of(lua, 2, 1, s.len);
	const struct slice bytes =
	    range_of(s, first, position_of(lua, 3, (lua_Number)first, s.len));

	luaL_checkstack(
	    lua, bytes.len < INT32_MAX ? (int)bytes.len : INT32_MAX, "string slice too long");
	for (size_t i = 0; i < bytes.len; i++)
		lua_pushinteger(lua, (unsigned char)bytes.ptr[i]);
	return (int)bytes.len;
}

/* The length of the directive at TEXT, which begins with '%', if it is a valid one for a float. */
static size_t
float_directive(const char *text)
{
	size_t n = 1 + strspn(text + 1, "-+ #0"), digits = strspn(text + n, "0123456789");

	if (n > 6 || digits > 2)
		return 0;
	n += digits;
	if (text[n] == '.' && (digits = strspn(text + n + 1, "0123456789")) <= 2)
		n += 1 + digits;
	return text[n] != '\0' && strchr("eEfgG", text[n]) != NULL ? n + 1 : 0;
}

/* Replaces the number at INDEX by its text. */
static void
print_float(lua_State *lua, int index, struct slice directive)
{
	char format[DIRECTIVE_MAX], text[512];

	*(char *)mempcpy(format, directive.ptr, directive.len) = '\0';
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral"
	(void)snprintf(text, sizeof(text), format, luaL_checknumber(lua, index));
#pragma GCC diagnostic pop
	lua_pushstring(lua, text);
	lua_replace(lua, index);
	vm_spend(vm_of(lua), 64);
}

/* Prints the floats, and leaves the rest to LuaJIT's function, which is the upvalue. */
static int
string_format(lua_State *lua)
{
	struct slice rest = check_slice(lua, 1);
	struct vm *vm = vm_of(lua);
	const char *percent;
	int index = 1;

	for (vm->scratch_len = 0; (percent = memchr(rest.ptr, '%', rest.len)) != NULL;) {
		const size_t n = float_directive(percent);
		const size_t kept = (size_t)(percent - rest.ptr) + (percent[1] == '%' ? 2 : 1);

		memcpy(scratch_extend(vm, kept), rest.ptr, kept);
		slice_advance(&rest, kept);
		index += percent[1] != '%';
		if (n == 0)
			continue;
		print_float(lua, index, slice_of(percent, n));
		*scratch_extend(vm, 1) = 's';
		slice_advance(&rest, n - 1);
	}
	memcpy(scratch_extend(vm, rest.len), rest.ptr, rest.len);
	lua_pushlstring(lua, vm->scratch, vm->scratch_len);
	lua_replace(lua, 1);
	lua_pushvalue(lua, lua_upvalueindex(1));
	lua_insert(lua, 1);
	lua_call(lua, lua_gettop(lua) - 1, 1);
	return 1;
}

void
open_strings(lua_State *lua)
{
	static const luaL_Reg functions[] = {{"sub", string_sub}, {"byte", string_byte}, {0}};

	luaL_register(lua, "string", functions);
	lua_getfield(lua, -1, "format");
	lua_pushcclosure(lua, string_format, 1);
	lua_setfield(lua, -2, "format");
	lua_pop(lua, 1);
}
