/* t/ringctl/test_replay_parts.c: the parts of ringctl/aof and ringctl/replay that do no I/O. */
#include <criterion/criterion.h>

#include "ringctl/aof/manifest.h"
#include "ringctl/aof/reader.h"
#include "ringctl/replay/expiries.h"
#include "ringctl/replay/translate.h"

#define FIRST  "#TS:17\r\n*2\r\n$3\r\nDEL\r\n$0\r\n\r\n"
#define SECOND "*1\r\n$4\r\nEXEC\r\n"

static ssize_t
read_byte(void *context, char *to, size_t most UNUSED)
{
	struct slice *rest = context;

	if (rest->len == 0)
		return 0;
	*to = rest->ptr[0];
	slice_advance(rest, 1);
	return 1;
}

static void
expect_file(struct slice bytes, unsigned commands, enum aof_result end, uint64_t offset)
{
	struct aof_reader reader = {.read = read_byte, .context = &bytes};
	enum aof_result result;
	unsigned count = 0;

	while ((result = aof_next(&reader)) == AOF_COMMAND)
		count++;
	cr_expect(count == commands && result == end && reader.offset == offset,
	    "%u commands, result %d at %u", count, result, (unsigned)reader.offset);
	aof_reader_fini(&reader);
}

Test(aof, every_prefix_is_a_truncation)
{
	for (size_t len = strlen(FIRST) + 1; len < strlen(FIRST SECOND); len++)
		expect_file(slice_of(FIRST SECOND, len), 1, AOF_TRUNCATED, strlen(FIRST));
	expect_file(SLICE_LITERAL(FIRST SECOND), 2, AOF_END, strlen(FIRST SECOND));
}

Test(aof, damage_has_its_offset)
{
	expect_file(SLICE_LITERAL(SECOND "\0\0\0"), 1, AOF_ERROR, strlen(SECOND));
	expect_file(SLICE_LITERAL("*1\r\n$3\r\nEXEC\r\n"), 0, AOF_ERROR, 11);
	expect_file(SLICE_LITERAL("*1\r\n$400\r\nEXEC\r\n" SECOND), 0, AOF_ERROR, 10);
	expect_file(SLICE_LITERAL("*99999999999\r\n"), 0, AOF_ERROR, 1);
}

Test(manifest, base_first_without_history)
{
	struct manifest m;

	cr_assert_null(manifest_parse(&m,
	    SLICE_LITERAL(
		"\xef\xbb\xbf# c\r\nfile old seq 1 type h\n\n type i  seq 2 file \"a b\\x41\" x y\r\n"
		"file base seq 9 type b")));
	cr_assert(
	    m.count == 2 && strcmp(m.names[0], "base") == 0 && strcmp(m.names[1], "a bA") == 0);
	manifest_fini(&m);
}

Test(manifest, errors_have_their_line)
{
	static const char *const bad[] = {"file b seq 1 type i", "file a seq 3 type i",
	    "file ../b seq 3 type i", "file \"b seq 3 type i", "file b seq x type i",
	    "file b seq 3 type x", "file b seq 3 type", "*1"};

	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
		char text[128];
		struct manifest m;

		(void)snprintf(text, sizeof(text), "file a seq 2 type i\n%s\n", bad[i]);
		cr_expect(
		    manifest_parse(&m, slice_of_string(text)) != NULL && m.line == 2, "%s", bad[i]);
		manifest_fini(&m);
	}
}

static void
print_step(void *text, const struct step *step)
{
	buffer_printf(text, "%s", step->kind == STEP_UNKNOWN ? "?" : "");
	for (uint32_t i = 0; i < step->argc; i++)
		buffer_printf(text, "%.*s%c", (int)step->argv[i].len, step->argv[i].ptr,
		    i + 1 < step->argc ? ' ' : ';');
}

Test(translate, forms_of_every_release)
{
	static const char *const cases[][2] = {
	    {"setex k 2 v", "SET k v PXAT 3000;"},
	    {"set k v ifne w get exat 5", "SET k v PXAT 5000;"},
	    {"msetex 2 a 1 b 2 nx px 7", "SET a 1 PXAT 1007;SET b 2 PXAT 1007;"},
	    {"unlink a b", "DEL a;DEL b;"},
	    {"expire k -5 lt", "PEXPIREAT k 1;"},
	    {"restore-asking k 9 p freq 1", "RESTORE k 1009 p REPLACE ABSTTL;"},
	    {"hexpire h 1 fields 1 nx gt", "HPEXPIREAT h 2000 gt fields 1 nx;"},
	    {"hgetex h persist fields 1 f", "HPERSIST h fields 1 f;"},
	    {"hsetex h fxx ex 1 fields 1 f v", "HSETEX h PXAT 2000 fields 1 f v;"},
	    {"xadd s keepref idmp p i maxlen = 3 limit 9 1-1 limit v",
		"xadd s maxlen = 3 1-1 limit v;"},
	    {"xdelex s keepref ids 1 1-1", "XDEL s 1-1;"},
	    {"xtrim s maxlen 1 delref", "?xtrim s maxlen 1 delref;"},
	    {"blpop l 0", "?blpop l 0;"},
	    {"publish c m", ""},
	    {"config set a b", ""},
	};

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct buffer text = {0};
		struct translator t = {.emit = print_step, .context = &text, .now_ms = 1000};
		struct slice rest = slice_of_string(cases[i][0]), argv[16];
		uint32_t argc = 0;

		while (rest.len > 0)
			argv[argc++] = slice_take_until(&rest, ' ');
		cr_assert(translate(&t, argv, argc));
		cr_expect(slice_is(buffer_bytes(&text), cases[i][1]), "%s: %.*s", cases[i][0],
		    (int)text.len, buffer_bytes(&text).ptr);
		translator_fini(&t);
		buffer_fini(&text);
	}
}

Test(expiries, a_full_table_forgets_times_but_no_key)
{
	enum { KEYS = 200 };
	struct deadline model[KEYS] = {{0}};
	uint64_t state = 1;
	unsigned unknown = 0;
	struct expiries e;

	cr_assert(expiries_init(&e, 64));
	for (unsigned round = 0; round < 20000; round++) {
		const uint64_t chance = state =
		    key_hash(0, slice_of((char *)&state, sizeof(state)));
		const char key = (char)(chance % KEYS);
		const uint64_t hash = key_hash(0, slice_of(&key, 1));
		const struct deadline got = expiries_get(&e, hash);
		struct deadline *is = &model[chance % KEYS];

		cr_assert(got.at == is->at || got.at == DEADLINE_UNKNOWN);
		cr_assert(got.has_fields || !is->has_fields);
		unknown += got.at == DEADLINE_UNKNOWN;
		*is = (struct deadline){chance >> 20 & 1 ? round + 2 : 0, (chance >> 21 & 7) == 0};
		expiries_set(&e, hash, *is);
		cr_assert(expiries_get(&e, hash).at == is->at);
	}
	cr_expect(unknown > 0);
	expiries_fini(&e);
}
