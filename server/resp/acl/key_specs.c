/* server/resp/acl/key_specs.c: see key_specs.h. */
#include "server/resp/acl/key_specs.h"

#include "auth/selector.h"
#include "proto/resp/table.h"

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
	if (all & RESP_KEY_IS_READ)
		access |= KEY_ACCESS_READ;
	if (all & RESP_KEY_IS_WRITTEN)
		access |= KEY_ACCESS_WRITE;
	return access;
}
