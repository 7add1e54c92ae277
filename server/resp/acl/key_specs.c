/* server/resp/acl/key_specs.c: see key_specs.h. */
#include "server/resp/acl/key_specs.h"

#include <stdio.h>

#include "auth/selector.h"
#include "proto/resp/keys.h"
#include "server/command/command.h"

enum {
	RO = 1,
	RW = 2,
	OW = 4,
	RM = 8,
	ACCESS = 16,
	UPDATE = 32,
	INSERT = 64,
	DELETE = 128,
	NOT_KEY = 256
};

/* The commands whose flags do not follow from the columns of their rows. */
static const struct {
	unsigned first, others; /* OTHERS: like FIRST if 0 */
	const char *names;
} exceptions[] = {
    {RO, 0,
	" exists touch type strlen hexists hlen hstrlen llen scard sismember zcard xlen watch "
	"memory|usage object|encoding object|freq object|idletime object|refcount "},
    {RW | ACCESS | UPDATE, 0,
	" decr decrby incr incrby incrbyfloat hincrby hincrbyfloat eval evalsha fcall "},
    {RW | ACCESS | DELETE, 0,
	" getdel hgetdel lpop rpop lmpop blpop brpop blmpop spop zpopmax zpopmin zmpop bzmpop bzpopmax "
	"bzpopmin "},
    {RW | INSERT, 0,
	" append pfadd hsetnx linsert lpush lpushx rpush rpushx sadd xgroup|create xgroup|createconsumer "},
    {RW | UPDATE, 0,
	" setrange hset hmset hsetex hexpire hexpireat hpexpire hpexpireat hpersist "
	"lset zadd geoadd xadd xack xclaim xsetid xgroup|setid "},
    {RW | DELETE, 0,
	" hdel lrem ltrim srem zrem zremrangebylex zremrangebyrank zremrangebyscore xautoclaim xdel "
	"delifeq xtrim xgroup|delconsumer xgroup|destroy "},
    {OW | INSERT, 0, " setnx msetnx "},
    {RO | ACCESS, 0, " xreadgroup "},
    {RW | ACCESS, 0, " pfcount "},
    {RW | ACCESS | INSERT, RO | ACCESS, " pfmerge "},
    {RW | ACCESS | DELETE, RW | INSERT, " lmove blmove rpoplpush brpoplpush smove "},
    {RW | ACCESS | DELETE, OW | UPDATE, " rename "},
    {RW | ACCESS | DELETE, OW | INSERT, " renamenx "},
    {RO | ACCESS, OW | UPDATE, " copy "},
};

/* Of the first key and of the others. Does not change after the start of the process. */
static uint16_t flags[RESP_OP_END][2];

static unsigned
usual_flags(unsigned op, uint32_t key)
{
	const struct resp_row *row = resp_row(op);
	const enum latency_kind kind = command_rows[op].latency % LATENCY_KINDS;

	if (row->flags & RESP_CHANNELS)
		return NOT_KEY;
	if (!resp_row_writes_key(row, key))
		return RO | ACCESS;
	if ((row->flags & RESP_STORES) || row->last == RESP_STORE_OPTION)
		return OW | UPDATE;
	if (command_rows[op].permission & USER_READ)
		return RW | ACCESS | UPDATE;
	if (kind == LATENCY_DELETE)
		return RM | DELETE;
	return kind == LATENCY_SET ? OW | UPDATE : RW | UPDATE;
}

static unsigned
flags_of(unsigned op, uint32_t key)
{
	char name[64];

	(void)snprintf(name, sizeof(name), " %s ", resp_row(op)->name);
	for (size_t i = 0; i < sizeof(exceptions) / sizeof(exceptions[0]); i++)
		if (strstr(exceptions[i].names, name) != NULL)
			return key > 0 && exceptions[i].others != 0 ? exceptions[i].others
								    : exceptions[i].first;
	return usual_flags(op, key);
}

static __attribute__((constructor)) void
fill_flags(void)
{
	for (unsigned op = RESP_OP_FIRST; op < RESP_OP_END; op++)
		for (uint32_t key = 0; key < 2; key++)
			flags[op][key] = (uint16_t)flags_of(op, key);
}

const char *
resp_key_flag_name(unsigned flag)
{
	static const char *const names[RESP_KEY_FLAGS] = {
	    "RO", "RW", "OW", "RM", "access", "update", "insert", "delete", "not_key"};

	ASSERT(flag < RESP_KEY_FLAGS);
	return names[flag];
}

unsigned
resp_key_flags(unsigned op, uint32_t key)
{
	ASSERT(op < RESP_OP_END);
	return flags[op][key > 0];
}

static unsigned
access_of_set(const struct slice *argv, uint32_t argc)
{
	for (uint32_t i = 3; i < argc; i++)
		if (resp_word_is(argv[i], "get"))
			return KEY_ACCESS_BOTH;
	return KEY_ACCESS_WRITE;
}

static unsigned
access_of_bitfield(const struct slice *argv, uint32_t argc)
{
	for (uint32_t i = 2; i < argc;) {
		if (resp_word_is(argv[i], "get") && i + 2 < argc)
			i += 3;
		else if (resp_word_is(argv[i], "overflow") && i + 1 < argc)
			i += 2;
		else
			return KEY_ACCESS_BOTH;
	}
	return KEY_ACCESS_READ;
}

unsigned
resp_key_access(unsigned op, const struct slice *argv, uint32_t argc, uint32_t key)
{
	const unsigned all = resp_key_flags(op, key);
	unsigned access = KEY_ACCESS_ANY;

	if (op == OP_RESP_SET)
		return access_of_set(argv, argc);
	if (op == OP_RESP_BITFIELD)
		return access_of_bitfield(argv, argc);
	/* Valkey lets a reader use the options too, although they can delete fields. */
	if (op == OP_RESP_HGETEX && argc > 2 && resp_word_is(argv[2], "fields"))
		return KEY_ACCESS_READ;
	if (all & ACCESS)
		access |= KEY_ACCESS_READ;
	if (all & (UPDATE | INSERT | DELETE))
		access |= KEY_ACCESS_WRITE;
	return access;
}
