/* server/resp/script/lua/fields.c: sorts the encoded fields of a table.
 *
 * LuaJIT's order of string keys differs between interpreters and runs. Scripts use encodings as set
 * members and hash them, so equal tables must give equal bytes.
 */
#include <string.h>

#include "server/resp/script/lua/impl.h"

void
fields_begin_next(lua_State *lua, int starts)
{
	lua_pushnumber(lua, (double)vm_of(lua)->scratch_len);
	lua_rawseti(lua, starts, (int)lua_objlen(lua, starts) + 1);
}

/* No encoding is a prefix of another. */
static bool
precedes(struct vm *vm, struct slice a, struct slice b)
{
	const size_t n = a.len < b.len ? a.len : b.len;

	vm_spend(vm, 4 + n / HEAP_GRAIN);
	return memcmp(a.ptr, b.ptr, n) < 0;
}

/* A merge sort, because qsort could not pause. */
static void
sort(
    struct vm *vm, struct slice *all, size_t n, struct slice *spare) /* NOLINT(misc-no-recursion) */
{
	const size_t half = n / 2;

	if (half == 0)
		return;
	sort(vm, all, half, spare);
	sort(vm, all + half, n - half, spare);
	memcpy(spare, all, half * sizeof(*all));
	for (size_t i = 0, j = half, to = 0; i < half; to++)
		all[to] = j < n && precedes(vm, all[j], spare[i]) ? all[j++] : spare[i++];
}

/* The sorted fields are gathered behind the others, and then moved back. */
void
fields_sort(lua_State *lua)
{
	struct vm *vm = vm_of(lua);
	const size_t n = lua_objlen(lua, -1), end = vm->scratch_len;
	struct slice *fields;
	size_t begin = end;
	char *to;

	if (n < 2) {
		lua_pop(lua, 1);
		return;
	}
	lua_rawgeti(lua, -1, 1);
	to = scratch_extend(vm, end - (size_t)lua_tonumber(lua, -1));
	fields = lua_newuserdata(lua, (n + n / 2) * sizeof(*fields));
	for (size_t i = n; i-- > 0; lua_pop(lua, 1)) {
		lua_rawgeti(lua, -3, (int)i + 1);
		fields[i].len = begin - (size_t)lua_tonumber(lua, -1);
		begin -= fields[i].len;
		fields[i].ptr = vm->scratch + begin;
	}
	sort(vm, fields, n, fields + n);
	for (size_t i = 0; i < n; i++)
		to = mempcpy(to, fields[i].ptr, fields[i].len);
	memcpy(vm->scratch + begin, vm->scratch + end, end - begin);
	vm->scratch_len = end;
	lua_pop(lua, 3);
}
