/* server/resp/types/algebra/parse.c: the commands and their options. */
#include "proto/resp/double.h"
#include "server/resp/types/algebra/algebra.h"

static const struct algebra_command commands[] = {
    {OP_RESP_SUNION, STORE_SET_TYPE, ALGEBRA_UNION, ALGEBRA_REPLY, NOTIFY_PLAIN},
    {OP_RESP_SUNIONSTORE, STORE_SET_TYPE, ALGEBRA_UNION, ALGEBRA_STORE, NOTIFY_SUNIONSTORE},
    {OP_RESP_SINTER, STORE_SET_TYPE, ALGEBRA_INTER, ALGEBRA_REPLY, NOTIFY_PLAIN},
    {OP_RESP_SINTERSTORE, STORE_SET_TYPE, ALGEBRA_INTER, ALGEBRA_STORE, NOTIFY_SINTERSTORE},
    {OP_RESP_SDIFF, STORE_SET_TYPE, ALGEBRA_DIFF, ALGEBRA_REPLY, NOTIFY_PLAIN},
    {OP_RESP_SDIFFSTORE, STORE_SET_TYPE, ALGEBRA_DIFF, ALGEBRA_STORE, NOTIFY_SDIFFSTORE},
    {OP_RESP_SINTERCARD, STORE_SET_TYPE, ALGEBRA_INTER, ALGEBRA_COUNT, NOTIFY_PLAIN},
    {OP_RESP_ZUNION, STORE_ZSET, ALGEBRA_UNION, ALGEBRA_REPLY, NOTIFY_PLAIN},
    {OP_RESP_ZUNIONSTORE, STORE_ZSET, ALGEBRA_UNION, ALGEBRA_STORE, NOTIFY_ZUNIONSTORE},
    {OP_RESP_ZINTER, STORE_ZSET, ALGEBRA_INTER, ALGEBRA_REPLY, NOTIFY_PLAIN},
    {OP_RESP_ZINTERSTORE, STORE_ZSET, ALGEBRA_INTER, ALGEBRA_STORE, NOTIFY_ZINTERSTORE},
    {OP_RESP_ZDIFF, STORE_ZSET, ALGEBRA_DIFF, ALGEBRA_REPLY, NOTIFY_PLAIN},
    {OP_RESP_ZDIFFSTORE, STORE_ZSET, ALGEBRA_DIFF, ALGEBRA_STORE, NOTIFY_ZDIFFSTORE},
    {OP_RESP_ZINTERCARD, STORE_ZSET, ALGEBRA_INTER, ALGEBRA_COUNT, NOTIFY_PLAIN},
    {OP_RESP_ZRANGESTORE, STORE_ZSET, ALGEBRA_RANGE, ALGEBRA_STORE, NOTIFY_ZRANGESTORE},
};

const struct algebra_command *
algebra_command_of(unsigned op)
{
	for (size_t i = 0; i < sizeof(commands) / sizeof(commands[0]); i++)
		if (commands[i].op == op)
			return &commands[i];
	return NULL;
}

void
algebra_refuse_numkeys(const struct resp_call *call, const struct algebra_command *command)
{
	const struct slice word = call->argv[command->output == ALGEBRA_STORE ? 2 : 1];
	int64_t n = 0;
	const bool is_integer = resp_parse_integer(word, &n);

	if (command->type == STORE_SET_TYPE && is_integer && n > 0)
		resp_error(call->conn, "ERR Number of keys can't be greater than number of args");
	else if (command->type == STORE_SET_TYPE)
		resp_error(call->conn, "ERR numkeys should be greater than 0");
	else if (!is_integer)
		resp_error(call->conn, RESP_NOT_AN_INTEGER);
	else if (n < 1)
		resp_error(call->conn, "ERR at least 1 input key is needed for '%s' command",
		    call->row->name);
	else
		resp_syntax_error(call->conn);
}

/* These return the number of words that an option takes, or 0 after an error reply. */

static uint32_t
refuse(const struct algebra *a, const char *text)
{
	resp_error(a->program->conn, "ERR %s", text);
	return 0;
}

static uint32_t
parse_weights(struct algebra *a, const struct slice *values)
{
	for (uint32_t i = 0; i < a->input_count; i++)
		if (!resp_parse_double(values[i], &a->inputs[i].weight))
			return refuse(a, "weight value is not a float");
	return 1 + a->input_count;
}

static uint32_t
parse_aggregate(struct algebra *a, struct slice value)
{
	if (resp_word_is(value, "sum"))
		a->aggregate = ALGEBRA_SUM;
	else if (resp_word_is(value, "min"))
		a->aggregate = ALGEBRA_MIN;
	else if (resp_word_is(value, "max"))
		a->aggregate = ALGEBRA_MAX;
	else
		return refuse(a, "syntax error");
	return 2;
}

static uint32_t
parse_option(struct algebra *a, const struct slice *words, uint32_t count)
{
	const enum algebra_output output = a->command->output;
	const bool combines = output != ALGEBRA_COUNT && a->command->operation != ALGEBRA_DIFF;

	if (combines && count > a->input_count && resp_word_is(words[0], "weights"))
		return parse_weights(a, words + 1);
	if (combines && count > 1 && resp_word_is(words[0], "aggregate"))
		return parse_aggregate(a, words[1]);
	if (output == ALGEBRA_REPLY && resp_word_is(words[0], "withscores")) {
		a->with_scores = true;
		return 1;
	}
	if (output != ALGEBRA_COUNT || count < 2 || !resp_word_is(words[0], "limit"))
		return refuse(a, "syntax error");
	if (!resp_parse_integer(words[1], &a->limit) || a->limit < 0)
		return refuse(a, "LIMIT can't be negative");
	return 2;
}

bool
algebra_parse_options(struct algebra *a)
{
	const struct resp_call *call = a->program->call;
	uint32_t taken;

	for (uint32_t i = a->inputs[a->input_count - 1].word + 1; i < call->argc; i += taken)
		if ((taken = parse_option(a, call->argv + i, call->argc - i)) == 0)
			return false;
	return true;
}
