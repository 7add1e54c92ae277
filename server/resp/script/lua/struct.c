/* server/resp/script/lua/struct.c: the table `struct`, with the formats of Redis' Lua API. */
#include <ctype.h>
#include <endian.h>
#include <limits.h>

#include "server/resp/script/lua/impl.h"

#define INTEGER_WIDTH_MAX 32

struct format {
	lua_State *lua;
	const char *rest;
	bool is_big_endian;
	size_t alignment;

	/* The present field. */
	char letter;
	size_t width;
};

/* ---------------------------------------------------------------- numbers as bits */

union float_bits {
	float narrow;
	double wide;
	uint32_t narrow_bits;
	uint64_t wide_bits;
};

uint64_t
float_bits(double x, size_t width)
{
	if (width == sizeof(float))
		return (union float_bits){.narrow = (float)x}.narrow_bits;
	return (union float_bits){.wide = x}.wide_bits;
}

double
float_of_bits(uint64_t bits, size_t width)
{
	if (width == sizeof(float))
		return (union float_bits){.narrow_bits = (uint32_t)bits}.narrow;
	return (union float_bits){.wide_bits = bits}.wide;
}

int64_t
sign_extended(uint64_t bits, size_t width)
{
	const uint64_t sign = width > 0 && width < 8 ? UINT64_C(1) << (8 * width - 1) : 0;

	return (int64_t)((bits ^ sign) - sign);
}

/* ---------------------------------------------------------------- formats */

static struct format
format_of(lua_State *lua)
{
	return (struct format){.lua = lua,
	    .rest = luaL_checkstring(lua, 1),
	    .is_big_endian = BYTE_ORDER == BIG_ENDIAN,
	    .alignment = 1};
}

static size_t
take_count(struct format *f, size_t otherwise)
{
	size_t n = isdigit((unsigned char)*f->rest) ? 0 : otherwise;

	while (isdigit((unsigned char)*f->rest))
		if ((n = n * 10 + (size_t)(*f->rest++ - '0')) > INT_MAX)
			(void)luaL_error(f->lua, "integral size overflow");
	return n;
}

static void
take_option(struct format *f)
{
	if (f->letter == '<' || f->letter == '>')
		f->is_big_endian = f->letter == '>';
	else if (f->letter == '!')
		f->alignment = take_count(f, sizeof(double));
	else if (f->letter != ' ')
		(void)luaL_argerror(
		    f->lua, 1, lua_pushfstring(f->lua, "invalid format option '%c'", f->letter));
	if (__builtin_popcountl(f->alignment) != 1)
		(void)luaL_error(f->lua, "alignment %d is not a power of 2", (int)f->alignment);
}

/* False at the end of the format. */
static bool
next_field(struct format *f)
{
	static const char letters[] = "bBhHiIlLTfdxcs";
	static const uint8_t widths[] = {1, 1, 2, 2, 4, 4, 8, 8, 8, 4, 8, 1, 1, 0};
	const char *found;

	for (; (found = strchr(letters, f->letter = *f->rest++)) == NULL; take_option(f))
		vm_spend(vm_of(f->lua), 4);
	if (f->letter == '\0')
		return false;
	vm_spend(vm_of(f->lua), 8);
	f->width = widths[found - letters];
	if (strchr("iIc", f->letter) != NULL)
		f->width = take_count(f, f->width);
	if (f->letter != 'c' && f->width > INTEGER_WIDTH_MAX)
		(void)luaL_error(f->lua, "integral size %d is larger than limit of %d",
		    (int)f->width, INTEGER_WIDTH_MAX);
	return true;
}

static size_t
padding(const struct format *f, size_t offset)
{
	const size_t unit = f->width < f->alignment ? f->width : f->alignment;

	return unit == 0 || f->letter == 'c' ? 0 : (unit - (offset & (unit - 1))) & (unit - 1);
}

static bool
is_float(const struct format *f)
{
	return f->letter == 'f' || f->letter == 'd';
}

/* ---------------------------------------------------------------- the functions */

static void
pack_number(const struct format *f, double x)
{
	char *p = scratch_extend(vm_of(f->lua), f->width);
	uint64_t bits = x >= 0 && x < 0x1p64 ? (uint64_t)x : (uint64_t)truncated(x);

	if (is_float(f))
		bits = float_bits(x, f->width);
	for (size_t i = 0; i < f->width; i++, bits >>= 8)
		p[f->is_big_endian ? f->width - 1 - i : i] = (char)bits;
}

/* A Lua string has a terminator. */
static void
pack_string(const struct format *f, int argument)
{
	const struct slice s = check_slice(f->lua, argument);
	const size_t n = f->width > 0 ? f->width : s.len + (f->letter == 's');

	luaL_argcheck(f->lua, s.len >= f->width, argument, "string too short");
	memcpy(scratch_extend(vm_of(f->lua), n), s.ptr, n);
}

static int
pack(lua_State *lua)
{
	struct format f = format_of(lua);
	struct vm *vm = vm_of(lua);
	int argument = 2;

	for (vm->scratch_len = 0; next_field(&f);) {
		const size_t zeros = padding(&f, vm->scratch_len) + (f.letter == 'x');

		memset(scratch_extend(vm, zeros), 0, zeros);
		if (f.letter == 'c' || f.letter == 's')
			pack_string(&f, argument++);
		else if (f.letter != 'x')
			pack_number(&f, luaL_checknumber(lua, argument++));
	}
	lua_pushlstring(lua, vm->scratch, vm->scratch_len);
	return 1;
}

static double
unpack_number(const struct format *f, const char *p)
{
	uint64_t bits = 0;

	for (size_t i = 0; i < f->width; i++)
		bits = bits << 8 | (unsigned char)p[f->is_big_endian ? i : f->width - 1 - i];
	if (is_float(f))
		return float_of_bits(bits, f->width);
	return islower(f->letter) ? (double)sign_extended(bits, f->width) : (double)bits;
}

/* Pushes the field that DATA begins with, and sets its width. The values begin at index 3. */
static void
unpack_field(struct format *f, struct slice data)
{
	lua_State *lua = f->lua;

	luaL_checkstack(lua, 2, "too many results");
	if (f->letter == 'c' && f->width == 0) {
		if (lua_gettop(lua) < 3 || !lua_isnumber(lua, -1))
			(void)luaL_error(lua, "format 'c0' needs a previous size");
		f->width = (size_t)truncated(lua_tonumber(lua, -1));
		lua_pop(lua, 1);
	}
	if (f->letter == 's' && (f->width = strnlen(data.ptr, data.len) + 1) > data.len)
		(void)luaL_error(lua, "unfinished string in data");
	luaL_argcheck(lua, f->width <= data.len, 2, "data string too short");
	if (f->letter == 'c' || f->letter == 's')
		lua_pushlstring(lua, data.ptr, f->width - (f->letter == 's'));
	else if (f->letter != 'x')
		lua_pushnumber(lua, unpack_number(f, data.ptr));
}

static int
unpack(lua_State *lua)
{
	struct format f = format_of(lua);
	const struct slice data = check_slice(lua, 2);
	const lua_Integer first = luaL_optinteger(lua, 3, 1);
	size_t at = (size_t)first - 1;

	luaL_argcheck(lua, first > 0, 3, "offset must be 1 or greater");
	for (lua_settop(lua, 2); next_field(&f); at += f.width) {
		at += padding(&f, at);
		luaL_argcheck(lua, at <= data.len, 2, "data string too short");
		unpack_field(&f, slice_of(data.ptr + at, data.len - at));
	}
	lua_pushnumber(lua, (double)at + 1);
	return lua_gettop(lua) - 2;
}

static int
size(lua_State *lua)
{
	struct format f = format_of(lua);
	size_t n = 0;

	for (; next_field(&f); n += padding(&f, n) + f.width) {
		luaL_argcheck(lua, f.letter != 's', 1, "option 's' has no fixed size");
		luaL_argcheck(
		    lua, f.letter != 'c' || f.width > 0, 1, "option 'c0' has no fixed size");
	}
	lua_pushnumber(lua, (double)n);
	return 1;
}

void
open_struct(lua_State *lua)
{
	static const luaL_Reg functions[] = {
	    {"pack", pack}, {"unpack", unpack}, {"size", size}, {0}};

	luaL_register(lua, "struct", functions);
}
