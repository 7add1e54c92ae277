/* server/resp/script/lua/pattern.c: string.find, match, gmatch and gsub (Lua 5.1 manual, 5.4.1).
 *
 * A short pattern can backtrack for years, and LuaJIT's matcher cannot be interrupted. This one counts
 * its work. As in Lua 5.1, a pattern ends at its first zero byte.
 */
#include <ctype.h>

#include "server/resp/script/lua/impl.h"

#define CAPTURES_MAX 32

/* In place of a capture's length. */
enum { UNFINISHED = -1, POSITION = -2 };

struct matcher {
	lua_State *lua;
	struct vm *vm;
	const char *begin, *end; /* of the subject, which has a terminator */
	int count, depth;
	struct capture {
		const char *begin;
		ptrdiff_t len;
	} captures[CAPTURES_MAX];
};

static _Noreturn void
fail(const struct matcher *m, const char *message)
{
	(void)luaL_error(m->lua, "%s", message);
	panic("luaL_error has returned");
}

/* ---------------------------------------------------------------- single characters */

/* Whether C is in the class %LETTER. */
static bool
is_in_class(int c, int letter)
{
	static int (*const tests[UINT8_MAX + 1])(int) = {['a'] = isalpha,
	    ['c'] = iscntrl,
	    ['d'] = isdigit,
	    ['l'] = islower,
	    ['p'] = ispunct,
	    ['s'] = isspace,
	    ['u'] = isupper,
	    ['w'] = isalnum,
	    ['x'] = isxdigit};
	const int lower = tolower(letter);

	if (lower != 'z' && tests[lower] == NULL)
		return c == letter;
	return (lower == 'z' ? c == 0 : tests[lower](c) != 0) == (letter == lower);
}

/* The character, class or set that P begins with. */
static struct slice
item_at(struct matcher *m, const char *p)
{
	const char *q = p + 1;

	if (*p == '%' && *q == '\0')
		fail(m, "malformed pattern (ends with '%')");
	if (*p != '[')
		return slice_of(p, *p == '%' ? 2 : 1);
	q += *q == '^';
	do {
		if (*q == '\0')
			fail(m, "malformed pattern (missing ']')");
		q += q[0] == '%' && q[1] != '\0' ? 2 : 1;
		vm_spend(m->vm, 1);
	} while (*q != ']');
	return slice_of(p, (size_t)(q + 1 - p));
}

static bool
item_has(struct matcher *m, struct slice item, char byte)
{
	const unsigned char *p = (const unsigned char *)item.ptr, *last = p + item.len - 1;
	const int c = (unsigned char)byte;
	const bool is_negated = p[1] == '^';
	bool found = false;

	vm_spend(m->vm, item.len);
	if (*p != '[')
		return *p == '%' ? is_in_class(c, p[1]) : *p == '.' || *p == c;
	for (p += 1 + is_negated; p < last && !found; p++) {
		if (*p == '%') {
			found = is_in_class(c, *++p);
		} else if (p[1] == '-' && p + 2 < last) {
			found = p[0] <= c && c <= p[2];
			p += 2;
		} else {
			found = *p == c;
		}
	}
	return found != is_negated;
}

static bool
matches_at(struct matcher *m, struct slice item, const char *s)
{
	return s < m->end && item_has(m, item, *s);
}

/* ---------------------------------------------------------------- matching */

/* These functions match a pattern at S, and return the end of the match or NULL. */

static const char *
match_balanced(struct matcher *m, const char *s, const char *pair)
{
	size_t open = 1;

	if (pair[0] == '\0' || pair[1] == '\0')
		fail(m, "unbalanced pattern");
	if (*s != pair[0])
		return NULL;
	for (s++; s < m->end && open > 0; s++) {
		vm_spend(m->vm, 1);
		open = *s == pair[1] ? open - 1 : open + (*s == pair[0]);
	}
	return open == 0 ? s : NULL;
}

static const char *
match_again(struct matcher *m, const char *s, int i)
{
	size_t len;

	if (i < 0 || i >= m->count || m->captures[i].len == UNFINISHED)
		fail(m, "invalid capture index");
	len = (size_t)m->captures[i].len;
	if (len > (size_t)(m->end - s))
		return NULL;
	vm_spend(m->vm, len / HEAP_GRAIN);
	return memcmp(s, m->captures[i].begin, len) == 0 ? s + len : NULL;
}

/* Only %b, %f or %1, which it takes off *PATTERN. */
static const char *
match_special(struct matcher *m, const char *s, const char **pattern)
{
	const char kind = (*pattern)[1], *p = *pattern += 2;
	struct slice set;

	if (kind == 'b') {
		s = match_balanced(m, s, p);
		*pattern += 2;
		return s;
	}
	if (kind != 'f')
		return match_again(m, s, kind - '1');
	if (*p != '[')
		fail(m, "missing '[' after '%f' in pattern");
	set = item_at(m, p);
	*pattern += set.len;
	return !item_has(m, set, *(s > m->begin ? s - 1 : "")) && item_has(m, set, *s) ? s : NULL;
}

/* NOLINTBEGIN(misc-no-recursion): match limits the depth. */
static const char *match(struct matcher *m, const char *s, const char *p);

/* The pattern begins with ITEM and a quantifier. */
static const char *
match_repeated(struct matcher *m, const char *s, struct slice item)
{
	const char quantifier = item.ptr[item.len], *rest = item.ptr + item.len + 1, *end = NULL;
	ptrdiff_t n = 0;

	if (quantifier == '-') {
		while ((end = match(m, s, rest)) == NULL && matches_at(m, item, s))
			s++;
		return end;
	}
	while ((quantifier != '?' || n == 0) && matches_at(m, item, s + n))
		n++;
	for (; end == NULL && n >= (quantifier == '+'); n--)
		end = match(m, s + n, rest);
	return end;
}

static const char *
match_parenthesis(struct matcher *m, const char *s, const char *p)
{
	int i = m->count - 1;
	const char *end;

	if (*p == '(') {
		if (m->count == CAPTURES_MAX)
			fail(m, "too many captures");
		m->captures[m->count++] = (struct capture){s, p[1] == ')' ? POSITION : UNFINISHED};
		end = match(m, s, p + 1 + (p[1] == ')'));
		m->count -= end == NULL;
		return end;
	}
	while (i >= 0 && m->captures[i].len != UNFINISHED)
		i--;
	if (i < 0)
		fail(m, "invalid pattern capture");
	m->captures[i].len = s - m->captures[i].begin;
	if ((end = match(m, s, p + 1)) == NULL)
		m->captures[i].len = UNFINISHED;
	return end;
}

static const char *
match_sequence(struct matcher *m, const char *s, const char *p)
{
	while (s != NULL && *p != '\0') {
		struct slice item;

		vm_spend(m->vm, 2);
		if (*p == '(' || *p == ')')
			return match_parenthesis(m, s, p);
		if (*p == '$' && p[1] == '\0')
			return s == m->end ? s : NULL;
		if (*p == '%' && (p[1] == 'b' || p[1] == 'f' || isdigit((unsigned char)p[1]))) {
			s = match_special(m, s, &p);
			continue;
		}
		item = item_at(m, p);
		p += item.len;
		if (*p == '*' || *p == '+' || *p == '-' || *p == '?')
			return match_repeated(m, s, item);
		s = matches_at(m, item, s) ? s + 1 : NULL;
	}
	return s;
}

static const char *
match(struct matcher *m, const char *s, const char *p)
{
	if (++m->depth > VM_DEPTH_MAX)
		fail(m, "pattern too complex");
	s = match_sequence(m, s, p);
	m->depth--;
	return s;
}
/* NOLINTEND(misc-no-recursion) */

/* Finds the first match from S on, or only at S if IS_ANCHORED. */
static bool
search(struct matcher *m, const char *s, const char *p, bool is_anchored, struct slice *found)
{
	for (const char *last = is_anchored ? s : m->end, *end; s <= last; s++) {
		m->count = 0;
		if ((end = match(m, s, p)) != NULL) {
			*found = slice_of(s, (size_t)(end - s));
			return true;
		}
	}
	return false;
}

/* ---------------------------------------------------------------- the functions */

static void
matcher_init(struct matcher *m, lua_State *lua, int index)
{
	const struct slice subject = check_slice(lua, index);

	m->lua = lua;
	m->vm = vm_of(lua);
	m->begin = subject.ptr;
	m->end = subject.ptr + subject.len;
	m->count = m->depth = 0;
}

/* Without captures, the first one is all that was FOUND. */
static void
push_capture(const struct matcher *m, int i, struct slice found)
{
	if (i >= m->count && i > 0)
		fail(m, "invalid capture index");
	if (i < m->count && m->captures[i].len == UNFINISHED)
		fail(m, "unfinished capture");
	if (i >= m->count)
		push_slice(m->lua, found);
	else if (m->captures[i].len == POSITION)
		lua_pushinteger(m->lua, m->captures[i].begin - m->begin + 1);
	else
		lua_pushlstring(m->lua, m->captures[i].begin, (size_t)m->captures[i].len);
}

static int
push_captures(const struct matcher *m, struct slice found)
{
	const int n = m->count > 0 ? m->count : 1;

	luaL_checkstack(m->lua, n, "too many captures");
	for (int i = 0; i < n; i++)
		push_capture(m, i, found);
	return n;
}

/* Where argument 3 says to begin. */
static const char *
start_of(const struct matcher *m)
{
	const ptrdiff_t len = m->end - m->begin, given = luaL_optinteger(m->lua, 3, 1);
	const ptrdiff_t offset = given < 0 ? len + given : given - 1;

	return m->begin + (offset < 0 ? 0 : offset > len ? len : offset);
}

static int
string_find(lua_State *lua)
{
	struct slice pattern, found = {0};
	struct matcher m;
	const char *s;

	matcher_init(&m, lua, 1);
	pattern = check_slice(lua, 2);
	s = start_of(&m);
	if (lua_toboolean(lua, 4) || strpbrk(pattern.ptr, "^$*+?.([%-") == NULL) {
		found.ptr = memmem(s, (size_t)(m.end - s), pattern.ptr, pattern.len);
		found.len = pattern.len;
	} else {
		(void)search(
		    &m, s, pattern.ptr + (*pattern.ptr == '^'), *pattern.ptr == '^', &found);
	}
	if (found.ptr == NULL) {
		lua_pushnil(lua);
		return 1;
	}
	lua_pushinteger(lua, found.ptr - m.begin + 1);
	lua_pushinteger(lua, found.ptr + found.len - m.begin);
	return 2 + (m.count > 0 ? push_captures(&m, found) : 0);
}

static int
string_match(lua_State *lua)
{
	struct slice found;
	struct matcher m;
	const char *p;

	matcher_init(&m, lua, 1);
	p = luaL_checkstring(lua, 2);
	if (search(&m, start_of(&m), p + (*p == '^'), *p == '^', &found))
		return push_captures(&m, found);
	lua_pushnil(lua);
	return 1;
}

/* The upvalues are the subject, the pattern and the next offset. */
static int
next_match(lua_State *lua)
{
	const char *p = lua_tostring(lua, lua_upvalueindex(2));
	struct slice found;
	struct matcher m;

	matcher_init(&m, lua, lua_upvalueindex(1));
	if (!search(&m, m.begin + lua_tointeger(lua, lua_upvalueindex(3)), p, false, &found))
		return 0;
	lua_pushinteger(lua, found.ptr + (found.len > 0 ? found.len : 1) - m.begin);
	lua_replace(lua, lua_upvalueindex(3));
	return push_captures(&m, found);
}

static int
string_gmatch(lua_State *lua)
{
	(void)luaL_checkstring(lua, 1);
	(void)luaL_checkstring(lua, 2);
	lua_settop(lua, 2);
	lua_pushinteger(lua, 0);
	lua_pushcclosure(lua, next_match, 3);
	return 1;
}

static void
add_template(const struct matcher *m, luaL_Buffer *result, struct slice found)
{
	const struct slice text = check_slice(m->lua, 3);

	for (const char *p = text.ptr; p < text.ptr + text.len; p++) {
		vm_spend(m->vm, 2);
		if (*p != '%' || !isdigit((unsigned char)*++p)) {
			luaL_addlstring(result, p, 1);
		} else if (*p == '0') {
			luaL_addlstring(result, found.ptr, found.len);
		} else {
			push_capture(m, *p - '1', found);
			luaL_addvalue(result);
		}
	}
}

/* Argument 3 is a function or a table. */
static void
add_computed(const struct matcher *m, luaL_Buffer *result, struct slice found)
{
	lua_State *lua = m->lua;

	vm_check(m->vm);
	if (lua_istable(lua, 3)) {
		push_capture(m, 0, found);
		lua_gettable(lua, 3);
	} else {
		lua_pushvalue(lua, 3);
		lua_call(lua, push_captures(m, found), 1);
	}
	if (!lua_toboolean(lua, -1)) {
		lua_pop(lua, 1);
		push_slice(lua, found);
	}
	if (!lua_isstring(lua, -1))
		(void)luaL_error(lua, "invalid replacement value (a %s)", luaL_typename(lua, -1));
	luaL_addvalue(result);
}

static int
string_gsub(lua_State *lua)
{
	const char *p = luaL_checkstring(lua, 2), *copied, *s;
	const bool is_anchored = *p == '^', is_template = lua_isstring(lua, 3);
	lua_Integer most = luaL_optinteger(lua, 4, INT32_MAX), n = 0;
	luaL_Buffer result;
	struct slice found;
	struct matcher m;

	matcher_init(&m, lua, 1);
	luaL_argcheck(lua, is_template || lua_istable(lua, 3) || lua_isfunction(lua, 3), 3,
	    "string/function/table expected");
	luaL_buffinit(lua, &result);
	most = is_anchored && most > 1 ? 1 : most;
	for (s = copied = m.begin; n < most && search(&m, s, p + is_anchored, is_anchored, &found);
	     n++) {
		vm_spend(m.vm, 8);
		luaL_addlstring(&result, copied, (size_t)(found.ptr - copied));
		(is_template ? add_template : add_computed)(&m, &result, found);
		copied = found.ptr + found.len;
		s = copied + (found.len == 0);
	}
	luaL_addlstring(&result, copied, (size_t)(m.end - copied));
	luaL_pushresult(&result);
	lua_pushinteger(lua, n);
	return 2;
}

void
open_patterns(lua_State *lua)
{
	static const luaL_Reg functions[] = {{"find", string_find}, {"match", string_match},
	    {"gmatch", string_gmatch}, {"gsub", string_gsub}, {0}};

	luaL_register(lua, "string", functions);
}
