/* server/resp/script/lua/convert.c: replies as Lua values and back, by the rules of Redis' Lua API. */
#include <stdio.h>

#include "proto/resp/write.h"
#include "server/resp/script/lua/impl.h"

void
wrap_in_table(lua_State *lua, const char *field)
{
	lua_createtable(lua, 0, 1);
	lua_insert(lua, -2);
	lua_setfield(lua, -2, field);
}

bool
push_field(lua_State *lua, const char *field, int type)
{
	lua_pushstring(lua, field);
	lua_rawget(lua, -2);
	if (lua_type(lua, -1) == type)
		return true;
	lua_pop(lua, 1);
	return false;
}

/* NOLINTBEGIN(misc-no-recursion): VM_DEPTH_MAX and vm_check limit the depth. */

/* ---------------------------------------------------------------- into Lua */

static void
push_aggregate(lua_State *lua, const struct resp_element *e, struct slice *reply)
{
	luaL_checkstack(lua, 5, "reply");
	lua_createtable(lua, e->type == '*' ? (int)e->number : 0, 0);
	for (int i = 1; i <= e->number; i++) {
		vm_spend(vm_of(lua), 8);
		if (e->type == '*')
			lua_pushinteger(lua, i);
		else
			push_reply(lua, reply);
		if (e->type == '~')
			lua_pushboolean(lua, true);
		else
			push_reply(lua, reply);
		lua_rawset(lua, -3);
	}
	if (e->type != '*')
		wrap_in_table(lua, e->type == '%' ? "map" : "set");
}

static void
push_verbatim(lua_State *lua, struct slice text)
{
	push_slice(lua, slice_take_until(&text, ':'));
	wrap_in_table(lua, "format");
	push_slice(lua, text);
	lua_setfield(lua, -2, "string");
	wrap_in_table(lua, "verbatim_string");
}

void
push_reply(lua_State *lua, struct slice *reply)
{
	struct resp_element e;

	(void)resp_take(reply, &e);
	switch (e.type) {
	case '$':
		push_slice(lua, e.text);
		break;
	case ':':
		lua_pushnumber(lua, (double)e.number);
		break;
	case '+':
	case '-':
	case '(':
		push_slice(lua, e.text);
		wrap_in_table(lua, e.type == '+' ? "ok" : e.type == '-' ? "err" : "big_number");
		break;
	case ',':
		push_slice(lua, e.text);
		lua_pushnumber(lua, lua_tonumber(lua, -1));
		lua_remove(lua, -2);
		wrap_in_table(lua, "double");
		break;
	case '=':
		push_verbatim(lua, e.text);
		break;
	case '#':
	case '_':
		if (e.type == '_' && (vm_of(lua)->program->dialect & RESP_DIALECT_3))
			lua_pushnil(lua);
		else
			lua_pushboolean(lua, slice_is(e.text, "t"));
		break;
	default:
		push_aggregate(lua, &e, reply);
	}
}

/* ---------------------------------------------------------------- out of Lua */

/* Replies with the string on top, without line ends, as a line of TYPE or as a bulk string. */
static void
reply_line(lua_State *lua, struct conn *c, char type)
{
	const struct slice text = check_slice(lua, -1);
	char *copy;

	vm_of(lua)->scratch_len = 0;
	copy = scratch_extend(vm_of(lua), text.len);
	(void)resp_write_text(copy, text);
	if (type == '$')
		resp_bulk_head(c, text.len);
	else
		resp_raw(c, slice_of(&type, 1));
	resp_raw(c, slice_of(copy, text.len));
	resp_raw(c, SLICE_LITERAL("\r\n"));
}

/* False, with the stack as it was, if the table on top is no verbatim string. */
static bool
reply_verbatim(lua_State *lua, struct conn *c)
{
	const int top = lua_gettop(lua);
	const char *format = NULL;
	char head[RESP_HEAD_MAX + 8];
	struct slice text;

	if (push_field(lua, "verbatim_string", LUA_TTABLE) &&
	    push_field(lua, "format", LUA_TSTRING)) {
		format = lua_tostring(lua, -1);
		lua_pushvalue(lua, -2);
	}
	if (format == NULL || !push_field(lua, "string", LUA_TSTRING)) {
		lua_settop(lua, top);
		return false;
	}
	text = check_slice(lua, -1);
	(void)snprintf(head, sizeof(head), "=%zu\r\n%-3.3s:", text.len + 4, format);
	if (resp_is_3(c))
		resp_raw(c, slice_of_string(head));
	else
		resp_bulk_head(c, text.len);
	resp_raw(c, text);
	resp_raw(c, SLICE_LITERAL("\r\n"));
	return true;
}

static void
reply_pairs(lua_State *lua, struct conn *c, bool with_values, int depth)
{
	size_t n = 0;

	for (lua_pushnil(lua); lua_next(lua, -2); lua_pop(lua, 1), n++)
		vm_spend(vm_of(lua), 4);
	(with_values ? resp_map : resp_set)(c, n);
	for (lua_pushnil(lua); lua_next(lua, -2);) {
		lua_pushvalue(lua, -2);
		reply_value(lua, depth);
		if (with_values)
			reply_value(lua, depth);
		else
			lua_pop(lua, 1);
	}
}

/* An array ends before its first nil. */
static void
reply_array(lua_State *lua, struct conn *c, int depth)
{
	int n = 0;

	for (; lua_rawgeti(lua, -1, n + 1), !lua_isnil(lua, -1); lua_pop(lua, 1), n++)
		vm_spend(vm_of(lua), 4);
	lua_pop(lua, 1);
	resp_array(c, (size_t)n);
	for (int i = 1; i <= n; i++) {
		lua_rawgeti(lua, -1, i);
		reply_value(lua, depth);
	}
}

/* A weak table could lose elements after they were counted, so it loses its metatable. No proxy of
 * sandbox.c has elements. */
static void
make_strong(lua_State *lua)
{
	lua_pushnil(lua);
	if (!lua_next(lua, -2))
		return;
	lua_pop(lua, 2);
	lua_pushnil(lua);
	(void)lua_setmetatable(lua, -2);
}

/* True for most replies, and cheaper than a look for each field that has a meaning. */
static bool
is_short_array(lua_State *lua)
{
	lua_pushnil(lua);
	for (unsigned n = 0; lua_next(lua, -2); lua_pop(lua, 1), n++)
		if (n == 8 || lua_type(lua, -2) != LUA_TNUMBER) {
			lua_pop(lua, 2);
			return false;
		}
	return true;
}

static void
reply_table(lua_State *lua, struct conn *c, int depth)
{
	bool is_map;

	if (push_field(lua, "err", LUA_TSTRING)) {
		resp_error(c, "%.1024s", lua_tostring(lua, -1));
	} else if (push_field(lua, "ok", LUA_TSTRING)) {
		reply_line(lua, c, '+');
	} else if (push_field(lua, "double", LUA_TNUMBER)) {
		resp_double(c, lua_tonumber(lua, -1));
	} else if (push_field(lua, "big_number", LUA_TSTRING)) {
		reply_line(lua, c, resp_is_3(c) ? '(' : '$');
	} else if ((is_map = push_field(lua, "map", LUA_TTABLE)) ||
	    push_field(lua, "set", LUA_TTABLE)) {
		make_strong(lua);
		reply_pairs(lua, c, is_map, depth);
	} else if (!reply_verbatim(lua, c)) {
		reply_array(lua, c, depth);
	}
}

void
reply_value(lua_State *lua, int depth)
{
	const int top = lua_gettop(lua), type = lua_type(lua, top);
	struct vm *vm = vm_of(lua);
	struct conn *c = vm->program->conn;
	const size_t before = outq_bytes(&c->out);

	vm_need(vm, before);
	if (type == LUA_TSTRING)
		resp_bulk(c, check_slice(lua, top));
	else if (type == LUA_TNUMBER)
		resp_integer(c, truncated(lua_tonumber(lua, top)));
	else if (type == LUA_TTABLE && (depth >= VM_DEPTH_MAX || !lua_checkstack(lua, 8)))
		resp_error(c, "ERR reached lua stack limit");
	else if (type == LUA_TTABLE && is_short_array(lua))
		reply_array(lua, c, depth + 1);
	else if (type == LUA_TTABLE)
		reply_table(lua, c, depth + 1);
	else if (type == LUA_TBOOLEAN && (vm->program->dialect & RESP_DIALECT_3))
		resp_bool(c, lua_toboolean(lua, top));
	else if (type == LUA_TBOOLEAN && lua_toboolean(lua, top))
		resp_integer(c, 1);
	else
		resp_null(c);
	lua_settop(lua, top - 1);
	if (type != LUA_TTABLE && !program_reserve(vm->program, outq_bytes(&c->out) - before))
		vm_stop(vm, VM_NO_MEMORY);
	vm_spend(vm, 16 + (outq_bytes(&c->out) - before) / HEAP_GRAIN);
}

/* NOLINTEND(misc-no-recursion) */
