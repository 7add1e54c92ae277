/* server/resp/script/lua/api.c: the table `redis`. */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/log.h"
#include "base/monotonic.h"
#include "server/resp/script/lua/impl.h"

#define VERSION_NUMBER 0x070204 /* RESP_REDIS_VERSION */

#define WORDS_KEPT 16 /* of a command, between its check and its copy */

#define LOGGED_MAX           512u
#define LOG_LINES_PER_SECOND 20u

static int
return_error(lua_State *lua, const char *message)
{
	lua_pushfstring(lua, "ERR %s", message);
	wrap_in_table(lua, "err");
	return 1;
}

static int
raise_error(lua_State *lua, const char *message)
{
	(void)return_error(lua, message);
	return lua_error(lua);
}

/* ---------------------------------------------------------------- commands */

/* Lua's own conversion has only 14 digits. */
static void
add_number(struct program *p, double x)
{
	char text[32];

	if ((double)truncated(x) == x) {
		program_integer(p, truncated(x));
		return;
	}
	for (int digits = 15; digits <= 17; digits++) {
		(void)snprintf(text, sizeof(text), "%.*g", digits, x);
		if (strtod(text, NULL) == x)
			break;
	}
	program_word(p, slice_of_string(text));
}

/* Sets *WORD to argument I, or to NULL if that is a number. False for any other type. */
static bool
take_argument(lua_State *lua, int i, struct slice *word)
{
	const int type = lua_type(lua, i);

	*word = (struct slice){0};
	if (type == LUA_TSTRING)
		word->ptr = lua_tolstring(lua, i, &word->len);
	return type == LUA_TSTRING || type == LUA_TNUMBER;
}

/* Makes the arguments the program's command, or returns what is wrong. From the first word on, nothing
 * may pause. */
static const char *
add_words(struct vm *vm, lua_State *lua)
{
	const int n = lua_gettop(lua);
	struct slice kept[WORDS_KEPT];
	size_t size = 0;

	if (n == 0)
		return "Please specify at least one argument for this redis lib call";
	for (int i = 1; i <= n; i++) {
		struct slice word;

		if (!take_argument(lua, i, &word))
			return "Lua redis lib command arguments must be strings or integers";
		size += word.len;
		if (i <= WORDS_KEPT)
			kept[i - 1] = word;
	}
	vm_need(vm, size);
	for (int i = 1; i <= n; i++) {
		struct slice word;

		if (i <= WORDS_KEPT)
			word = kept[i - 1];
		else
			(void)take_argument(lua, i, &word);
		if (word.ptr != NULL)
			program_word(vm->program, word);
		else
			add_number(vm->program, lua_tonumber(lua, i));
	}
	return NULL;
}

/* Pushes the reply to the command in the arguments. False if it is an error. */
static bool
execute(lua_State *lua, bool only_asks)
{
	struct vm *vm = vm_of(lua);
	const char *error = add_words(vm, lua);
	const bool has_allocated = vm->heap.has_allocated;
	struct slice reply;

	if (error != NULL) {
		(void)return_error(lua, error);
		return false;
	}
	vm->only_asks = only_asks;
	vm_await_reply(vm);
	reply = vm->program->result;
	lua_settop(lua, 0);
	vm_allow(vm, reply.len);
	push_reply(lua, &reply);
	vm->heap.has_allocated = has_allocated;
	return vm->program->result.ptr[0] != '-';
}

static int
redis_call(lua_State *lua)
{
	return execute(lua, false) ? 1 : lua_error(lua);
}

static int
redis_pcall(lua_State *lua)
{
	(void)execute(lua, false);
	return 1;
}

static int
redis_acl_check_cmd(lua_State *lua)
{
	return execute(lua, true) ? 1 : lua_error(lua);
}

bool
vm_only_asks(const struct vm *vm)
{
	return vm->only_asks;
}

static int
redis_setresp(lua_State *lua)
{
	struct program *p = vm_of(lua)->program;

	if (lua_gettop(lua) != 1)
		return raise_error(lua, "redis.setresp() requires one argument.");
	if (lua_tonumber(lua, 1) == 3)
		p->dialect |= RESP_DIALECT_3;
	else if (lua_tonumber(lua, 1) == 2)
		p->dialect &= (uint16_t)~RESP_DIALECT_3;
	else
		return raise_error(lua, "RESP version must be 2 or 3.");
	return 0;
}

/* ---------------------------------------------------------------- helpers */

static int
redis_status_reply(lua_State *lua)
{
	if (lua_gettop(lua) != 1 || lua_type(lua, 1) != LUA_TSTRING)
		return return_error(lua, "wrong number or type of arguments");
	wrap_in_table(lua, "ok");
	return 1;
}

/* The first of several words is the code. */
static int
redis_error_reply(lua_State *lua)
{
	struct slice text;

	if (lua_gettop(lua) != 1 || lua_type(lua, 1) != LUA_TSTRING)
		return return_error(lua, "wrong number or type of arguments");
	text = check_slice(lua, 1);
	(void)slice_take_prefix(&text, "-");
	if (strchr(text.ptr, ' ') == NULL)
		return return_error(lua, text.ptr);
	while (text.ptr[text.len - 1] == '\r' || text.ptr[text.len - 1] == '\n')
		text.len--;
	push_slice(lua, text);
	wrap_in_table(lua, "err");
	return 1;
}

static int
redis_sha1hex(lua_State *lua)
{
	char sha[SHA_LEN + 1];

	if (lua_gettop(lua) != 1)
		return raise_error(lua, "wrong number of arguments");
	source_sha(lua_isstring(lua, 1) ? check_slice(lua, 1) : SLICE_LITERAL(""), sha);
	lua_pushstring(lua, sha);
	return 1;
}

/* A script must not flood the log. */
static bool
may_log(void)
{
	static _Thread_local uint64_t second, lines;
	const uint64_t now = monotonic_ms() / 1000;

	lines = now == second ? lines + 1 : 0;
	second = now;
	return lines < LOG_LINES_PER_SECOND;
}

static int
redis_log(lua_State *lua)
{
	static const enum log_level levels[] = {
	    LOG_LEVEL_DEBUG, LOG_LEVEL_INFO, LOG_LEVEL_NOTICE, LOG_LEVEL_WARN};
	const int64_t level = truncated(lua_tonumber(lua, 1));
	char line[LOGGED_MAX];
	size_t n = 0;

	if (lua_gettop(lua) < 2)
		return raise_error(lua, "redis.log() requires two arguments or more.");
	if (!lua_isnumber(lua, 1))
		return raise_error(lua, "First argument must be a number (log level).");
	if (level < 0 || level > 3)
		return raise_error(lua, "Invalid debug level.");
	for (int i = 2; i <= lua_gettop(lua) && n < sizeof(line); i++) {
		line[n++] = ' ';
		for (const char *p = lua_tostring(lua, i); p != NULL && *p && n < sizeof(line); p++)
			line[n++] = (char)(isprint((unsigned char)*p) ? *p : '?');
	}
	if (levels[level] <= log_get_level() && may_log())
		log_write(levels[level], "script %.8s:%.*s", vm_of(lua)->script->sha, (int)n, line);
	return 0;
}

/* Every write is replicated, because a replica with an overwritten value could serve it. */
static int
redis_set_repl(lua_State *lua)
{
	if (lua_gettop(lua) != 1)
		return raise_error(lua, "redis.set_repl() requires one argument.");
	if (truncated(lua_tonumber(lua, 1)) & ~3)
		return raise_error(lua,
		    "Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.");
	return 0;
}

static int
redis_replicate_commands(lua_State *lua)
{
	lua_pushboolean(lua, true);
	return 1;
}

/* What Redis' functions for the debugger do outside of a debugging session. */
static int
redis_breakpoint(lua_State *lua)
{
	lua_pushboolean(lua, false);
	return 1;
}

void
open_redis(lua_State *lua)
{
	static const luaL_Reg functions[] = {{"call", redis_call}, {"pcall", redis_pcall},
	    {"acl_check_cmd", redis_acl_check_cmd}, {"setresp", redis_setresp},
	    {"status_reply", redis_status_reply}, {"error_reply", redis_error_reply},
	    {"sha1hex", redis_sha1hex}, {"log", redis_log}, {"set_repl", redis_set_repl},
	    {"replicate_commands", redis_replicate_commands}, {"breakpoint", redis_breakpoint},
	    {"debug", redis_breakpoint}, {0}};
	static const struct {
		const char *name;
		int value;
	} constants[] = {{"LOG_DEBUG", 0}, {"LOG_VERBOSE", 1}, {"LOG_NOTICE", 2},
	    {"LOG_WARNING", 3}, {"REPL_NONE", 0}, {"REPL_AOF", 1}, {"REPL_SLAVE", 2},
	    {"REPL_REPLICA", 2}, {"REPL_ALL", 3}, {"REDIS_VERSION_NUM", VERSION_NUMBER}};

	luaL_register(lua, "redis", functions);
	for (size_t i = 0; i < sizeof(constants) / sizeof(constants[0]); i++) {
		lua_pushinteger(lua, constants[i].value);
		lua_setfield(lua, -2, constants[i].name);
	}
	lua_pushliteral(lua, RESP_REDIS_VERSION);
	lua_setfield(lua, -2, "REDIS_VERSION");
}
