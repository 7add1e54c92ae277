/* server/resp/script/lua/msgpack.c: the table `cmsgpack`. The format is that of msgpack.org, without
 * extension types. As in Redis, a table that is nested too deeply is packed as nil. */
#include <float.h>
#include <limits.h>
#include <math.h>

#include "server/resp/script/lua/impl.h"

#define PACK_DEPTH_MAX 16

/* First bytes. Those with a width are followed by the tags for twice and four times that width. */
enum {
	FIX_MAP = 0x80,
	FIX_ARRAY = 0x90,
	FIX_STRING = 0xa0,
	NIL = 0xc0,
	BOOLEAN = 0xc2,
	BINARY_8 = 0xc4,
	FLOAT_32 = 0xca,
	FLOAT_64 = 0xcb,
	UNSIGNED_8 = 0xcc,
	SIGNED_8 = 0xd0,
	STRING_8 = 0xd9,
	ARRAY_16 = 0xdc,
	MAP_16 = 0xde,
	FIX_NEGATIVE = 0xe0,
};

/* NOLINTBEGIN(misc-no-recursion): the depth is limited. */

/* ---------------------------------------------------------------- packing */

static void
put(struct vm *vm, unsigned tag, uint64_t n, unsigned width)
{
	char *p = scratch_extend(vm, 1 + width);

	for (*p = (char)tag; width > 0; n >>= 8)
		p[width--] = (char)n;
}

/* Writes N in the first width from that of TAG on into which MAGNITUDE fits. */
static void
put_shortest(struct vm *vm, unsigned tag, unsigned width, uint64_t n, uint64_t magnitude)
{
	for (; width < 8 && magnitude >> 8 * width != 0; width *= 2)
		tag++;
	put(vm, tag, n, width);
}

static void
pack_number(struct vm *vm, double x)
{
	const int64_t n = truncated(x);

	if ((double)n != x && (double)(float)x == x)
		put(vm, FLOAT_32, float_bits(x, 4), 4);
	else if ((double)n != x)
		put(vm, FLOAT_64, float_bits(x, 8), 8);
	else if (n >= -32 && n < FIX_MAP)
		put(vm, (uint8_t)n, 0, 0);
	else if (n > 0)
		put_shortest(vm, UNSIGNED_8, 1, (uint64_t)n, (uint64_t)n);
	else
		put_shortest(vm, SIGNED_8, 1, (uint64_t)n, ~(uint64_t)n << 1);
}

static void
pack_string(struct vm *vm, struct slice s)
{
	if (s.len < 32)
		put(vm, FIX_STRING + (unsigned)s.len, 0, 0);
	else
		put_shortest(vm, STRING_8, 1, s.len, s.len);
	memcpy(scratch_extend(vm, s.len), s.ptr, s.len);
}

static void pack_value(lua_State *lua, int depth);

/* A table is an array if its keys are 1 to N. */
static void
pack_table(lua_State *lua, int depth)
{
	struct vm *vm = vm_of(lua);
	unsigned n = 0;
	double last = 0;

	luaL_checkstack(lua, 6, "cmsgpack");
	for (lua_pushnil(lua); lua_next(lua, -2); lua_pop(lua, 1), n++) {
		const double key = lua_type(lua, -2) == LUA_TNUMBER ? lua_tonumber(lua, -2) : 0;

		last = fmax(last, key >= 1 && key == floor(key) ? key : DBL_MAX);
		vm_spend(vm, 8);
	}
	if (n < 16)
		put(vm, (last == n ? FIX_ARRAY : FIX_MAP) + n, 0, 0);
	else
		put_shortest(vm, last == n ? ARRAY_16 : MAP_16, 2, n, n);
	if (last == n) {
		for (unsigned i = 1; i <= n; i++) {
			lua_rawgeti(lua, -1, (int)i);
			pack_value(lua, depth);
		}
		return;
	}
	lua_createtable(lua, (int)n, 0);
	for (lua_pushnil(lua); lua_next(lua, -3);) {
		fields_begin_next(lua, lua_gettop(lua) - 2);
		lua_pushvalue(lua, -2);
		pack_value(lua, depth);
		pack_value(lua, depth);
	}
	fields_sort(lua);
}

/* Pops the value. */
static void
pack_value(lua_State *lua, int depth)
{
	const int type = lua_type(lua, -1);
	struct vm *vm = vm_of(lua);

	if (type == LUA_TSTRING)
		pack_string(vm, check_slice(lua, -1));
	else if (type == LUA_TNUMBER)
		pack_number(vm, lua_tonumber(lua, -1));
	else if (type == LUA_TTABLE && depth < PACK_DEPTH_MAX)
		pack_table(lua, depth + 1);
	else
		put(vm, type == LUA_TBOOLEAN ? BOOLEAN + (unsigned)lua_toboolean(lua, -1) : NIL, 0,
		    0);
	lua_pop(lua, 1);
}

static int
pack(lua_State *lua)
{
	struct vm *vm = vm_of(lua);

	luaL_argcheck(lua, lua_gettop(lua) > 0, 0, "MessagePack pack needs input.");
	vm->scratch_len = 0;
	for (int i = 1; i <= lua_gettop(lua); i++) {
		lua_pushvalue(lua, i);
		pack_value(lua, 0);
	}
	lua_pushlstring(lua, vm->scratch, vm->scratch_len);
	return 1;
}

/* ---------------------------------------------------------------- unpacking */

static struct slice
take(lua_State *lua, struct slice *from, uint64_t n)
{
	if (n > from->len)
		(void)luaL_error(lua, "Missing bytes in input.");
	vm_spend(vm_of(lua), 8 + n / HEAP_GRAIN);
	slice_advance(from, n);
	return slice_of(from->ptr - n, n);
}

static uint64_t
take_number(lua_State *lua, struct slice *from, unsigned width)
{
	const struct slice bytes = take(lua, from, width);
	uint64_t n = 0;

	for (unsigned i = 0; i < width; i++)
		n = n << 8 | (unsigned char)bytes.ptr[i];
	return n;
}

static void unpack_value(lua_State *lua, struct slice *from, int depth);

static void
unpack_table(lua_State *lua, struct slice *from, uint64_t n, bool is_map, int depth)
{
	lua_newtable(lua);
	for (uint64_t i = 1; i <= n; i++) {
		if (is_map)
			unpack_value(lua, from, depth + 1);
		else
			lua_pushnumber(lua, (double)i);
		unpack_value(lua, from, depth + 1);
		lua_rawset(lua, -3);
	}
}

/* TAG is FLOAT_32 up to the widest signed integer. */
static double
unpack_number(lua_State *lua, struct slice *from, unsigned tag)
{
	const unsigned width = 1u << tag % 4;
	const uint64_t bits = take_number(lua, from, width);

	if (tag < UNSIGNED_8)
		return float_of_bits(bits, width);
	return tag < SIGNED_8 ? (double)bits : (double)sign_extended(bits, width);
}

static void
unpack_value(lua_State *lua, struct slice *from, int depth)
{
	const unsigned tag = (unsigned)take_number(lua, from, 1);

	if (depth > VM_DEPTH_MAX || !lua_checkstack(lua, 4))
		(void)luaL_error(
		    lua, "stack overflow (too many values; use unpack_one or unpack_limit)");
	else if (tag < FIX_MAP || tag >= FIX_NEGATIVE)
		lua_pushinteger(lua, (int8_t)tag);
	else if (tag < FIX_STRING)
		unpack_table(lua, from, tag % 16, tag < FIX_ARRAY, depth);
	else if (tag < NIL)
		push_slice(lua, take(lua, from, tag - FIX_STRING));
	else if (tag == NIL)
		lua_pushnil(lua);
	else if (tag - BOOLEAN < 2)
		lua_pushboolean(lua, tag > BOOLEAN);
	else if (tag - BINARY_8 < 3)
		push_slice(lua, take(lua, from, take_number(lua, from, 1u << (tag - BINARY_8))));
	else if (tag >= FLOAT_32 && tag < SIGNED_8 + 4)
		lua_pushnumber(lua, unpack_number(lua, from, tag));
	else if (tag - STRING_8 < 3)
		push_slice(lua, take(lua, from, take_number(lua, from, 1u << (tag - STRING_8))));
	else if (tag >= ARRAY_16)
		unpack_table(
		    lua, from, take_number(lua, from, 2u << tag % 2), tag >= MAP_16, depth);
	else
		(void)luaL_error(lua, "Bad data format in input.");
}

/* NOLINTEND(misc-no-recursion) */

/* Without a LIMIT and an OFFSET, returns all values. Otherwise the next offset comes first. */
static int
unpack_some(lua_State *lua, int limit, int offset)
{
	const struct slice all = check_slice(lua, 1);
	const bool takes_all = limit == 0 && offset == 0;
	struct slice rest = all;
	int n = 0;

	if (offset < 0 || limit < 0)
		return luaL_error(lua,
		    "Invalid request to unpack with offset of %d and limit of %d.", offset, limit);
	if ((size_t)offset > all.len)
		return luaL_error(
		    lua, "Start offset %d greater than input length %d.", offset, (int)all.len);
	for (slice_advance(&rest, (size_t)offset); rest.len > 0 && (takes_all || n < limit); n++)
		unpack_value(lua, &rest, 0);
	if (takes_all)
		return n;
	lua_pushinteger(lua, rest.len > 0 ? rest.ptr - all.ptr : -1);
	lua_insert(lua, -n - 1);
	return n + 1;
}

static int
unpack(lua_State *lua)
{
	return unpack_some(lua, 0, 0);
}

static int
unpack_one(lua_State *lua)
{
	return unpack_some(lua, 1, luaL_optint(lua, 2, 0));
}

static int
unpack_limit(lua_State *lua)
{
	return unpack_some(lua, luaL_checkint(lua, 2), luaL_optint(lua, 3, 0));
}

void
open_cmsgpack(lua_State *lua)
{
	static const luaL_Reg functions[] = {{"pack", pack}, {"unpack", unpack},
	    {"unpack_one", unpack_one}, {"unpack_limit", unpack_limit}, {0}};

	luaL_register(lua, "cmsgpack", functions);
}
