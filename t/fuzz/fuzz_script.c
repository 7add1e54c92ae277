/* t/fuzz/fuzz_script.c: the text of a script, and the parsers that scripts can call.
 *
 * The first line is a pattern and a format of `struct`, and the rest is their data. The whole input is
 * also a script, a reply, and MessagePack. The server must answer, and leave no memory behind.
 */
#include "proto/resp/encode.h"
#include "proto/resp/take.h"
#include "server/resp/resp.h"
#include "server/resp/script/cache.h"
#include "server/resp/session.h"
#include "t/lib/machine.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const char parsers[] =
    "local first, rest = ARGV[1]:match('([^\\n]*)\\n?(.*)') pcall(cmsgpack.unpack, ARGV[1]) "
    "pcall(function() struct.pack(first, struct.unpack(first, rest)) end) "
    "pcall(string.gsub, rest, first, rest)";

static void
eval(struct machine *m, struct slice script, struct slice argument)
{
	const struct slice words[] = {SLICE_LITERAL("EVAL"), script, SLICE_LITERAL("0"), argument};
	const size_t size = words_size(words, 4);
	struct conn *c = machine_conn(m);
	char *bytes = malloc(size);
	struct answer a = {0};

	ASSERT(bytes != NULL);
	write_words(bytes, words, 4);
	conn_input(c, bytes, size);
	for (unsigned turns = 0; a.len == 0; turns++) {
		ASSERT(turns < 1000000);
		m->worker->awake = true;
		m->server.front->woken(m->worker);
		m->worker->awake = false;
		machine_settle(c, &a, SIZE_MAX);
	}
	conn_free(&c);
	answer_free(&a);
	free(bytes);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct slice input = slice_of((const char *)data, size);
	struct resp_element element;
	static struct machine m;

	for (struct slice rest = input; resp_take(&rest, &element);)
		ASSERT(element.text.len < size);
	machine_init(&m, (size_t)2 << 20);
	m.settings.scripts = true;
	m.settings.script_timeout = 50;
	m.settings.script_memory = 4 << 20;
	ASSERT(resp_init(&m.server));
	eval(&m, slice_of_string(parsers), input);
	eval(&m, input, input);
	machine_fini(&m);
	ASSERT(m.server.resp->scripts->memory == 0);
	resp_fini(&m.server);
	return 0;
}
