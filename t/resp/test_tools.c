/* t/resp/test_tools.c: INFO, CLIENT, COMMAND, CONFIG, SLOWLOG, LATENCY and WAIT. tools.py has what
 * needs sockets or users. */
#include <sys/param.h>

#include "proto/resp/synopsis.h"
#include "proto/resp/table.h"
#include "server/core/slow.h"
#include "server/resp/function/libset.h"
#include "t/resp/replies.h"

#define CONFIG_FAILED(name, why)                                                                   \
	"-ERR CONFIG SET failed (possibly related to argument '" name "') - " why "\r\n"

static struct talk *talk;
static struct speaker *s;

static void
begin(void)
{
	talk = talk_new(0);
	s = talk_client(talk, 0);
}

static void
end(void)
{
	talk_free(talk);
}

TestSuite(tools, .init = begin, .fini = end);

Test(tools, info_has_the_sections_that_are_asked_for)
{
	SAY(s, "SET k v", "+OK\r\n");
	EXPECT_TEXT(s, "INFO", "# Server\r\nredis_version:7.2.4\r\n", "\r\n\r\n# Clients\r\n",
	    "maxmemory:67108864\r\nmaxmemory_human:64.00M\r\nmaxmemory_policy:allkeys-lfu\r\n",
	    "loading:0\r\n", "role:master\r\n", "cluster_enabled:0\r\n", "!# Commandstats",
	    "# Keyspace\r\ndb0:keys=1,expires=0,avg_ttl=0,subexpiry=0\r\n", "!db1:");
	EXPECT_TEXT(s, "INFO cpu MEMORY", "# Memory", "# CPU", "!# Server");
	EXPECT_TEXT(s, "INFO ALL", "# Server", "# Commandstats");
	SAY(s, "INFO nothing", "$0\r\n\r\n");
}

Test(tools, info_counts_commands_and_errors_until_a_reset)
{
	for (unsigned i = 0; i < 3; i++)
		SAY(s, "GET k", "$-1\r\n");
	SAY(s, "SELECT 99", "-ERR DB index is out of range\r\n");
	SAY(s, "ECHO", "-ERR wrong number of arguments for 'echo' command\r\n");
	EXPECT_TEXT(s, "INFO all", "cmdstat_get:calls=3,", "rejected_calls=0,failed_calls=1\r\n",
	    "cmdstat_echo:calls=0,usec=0,usec_per_call=0.00,rejected_calls=1,failed_calls=0\r\n",
	    "errorstat_ERR:count=2\r\n", "keyspace_misses:3\r\n");
	SAY(s, "CONFIG RESETSTAT", "+OK\r\n");
	EXPECT_TEXT(s, "INFO all", "!cmdstat_get", "!errorstat_", "keyspace_misses:0\r\n");
}

Test(tools, client_describes_connections)
{
	struct speaker *other = talk_client(talk, 0);

	SAY(s, "CLIENT GETNAME", "$-1\r\n");
	SAY(s, "CLIENT SETNAME first", "+OK\r\n");
	SAY(s, "CLIENT GETNAME", "$5\r\nfirst\r\n");
	SAY(s, "CLIENT SETINFO lib-name tiny", "+OK\r\n");
	SAY(s, "CLIENT SETINFO LIB-VER \"1 2\"",
	    "-ERR LIB-VER cannot contain spaces, newlines or special characters.\r\n");
	SAY(s, "CLIENT NO-EVICT on", "+OK\r\n");
	SAY(s, "CLIENT NO-TOUCH on", "+OK\r\n");
	SAY(s, "SELECT 4", "+OK\r\n");
	SAY(other, "CLIENT ID", ":2\r\n");
	EXPECT_TEXT(other, "CLIENT LIST", "id=1 ", " name=first ", " flags=eT db=4 ", " multi=-1 ",
	    " cmd=select user=default redir=-1 resp=2 lib-name=tiny lib-ver=\nid=2 ");
	EXPECT_TEXT(other, "CLIENT LIST ID 2 7", "!id=1 ", "id=2 ");
	SAY(other, "CLIENT LIST TYPE pubsub", "$0\r\n\r\n");
	SAY(other, "CLIENT LIST ID 1 x", "-ERR Invalid client ID\r\n");
	SAY(s, "RESET", "+RESET\r\n");
	EXPECT_TEXT(s, "CLIENT INFO", " name= ", " flags=N db=0 ", "!id=2 ");
	SAY(s, "CLIENT KILL USER nobody", "-ERR No such user 'nobody'\r\n");
	SAY(s, "CLIENT KILL ID 1", ":0\r\n");
	SAY(s, "CLIENT KILL ID 1 SKIPME", "-ERR syntax error\r\n");
	SAY(s, "CLIENT KILL ID 1 SKIPME no", ":1\r\n");
	cr_assert(talk_is_closed(s));
}

Test(tools, config_sets_all_or_nothing)
{
	SAY(s, "CONFIG GET DATA* databases none", "*2\r\n$9\r\ndatabases\r\n$2\r\n16\r\n");
	SAY(s, "CONFIG SET maxmemory 32mb appendonly NO save \"\"", "+OK\r\n");
	SAY(s, "CONFIG SET maxmemory 48mb databases 1",
	    CONFIG_FAILED("databases", "can't set immutable config"));
	SAY(s, "CONFIG SET maxmemory 99999999999999gb",
	    CONFIG_FAILED("maxmemory", "argument must be a memory value"));
	SAY(s, "CONFIG SET loglevel debug loglevel debug",
	    CONFIG_FAILED("loglevel", "duplicate parameter"));
	SAY(s, "CONFIG SET dbfilename x",
	    "-ERR Unknown option or number of arguments for CONFIG SET - 'dbfilename'\r\n");
	SAY(s, "CONFIG GET maxmemory", "*2\r\n$9\r\nmaxmemory\r\n$8\r\n33554432\r\n");
	SAY(s, "CONFIG SET slowlog-log-slower-than -1", "+OK\r\n");
	cr_assert_eq(talk_machine(talk, 0)->settings.slow_threshold, 0);
	SAY(s, "CONFIG GET s*slower*", "*2\r\n$23\r\nslowlog-log-slower-than\r\n$2\r\n-1\r\n");
}

Test(tools, config_reads_back_the_tuning_of_redis)
{
	SAY(s, "CONFIG SET list-max-listpack-size 7 HASH-max-ziplist-entries 0", "+OK\r\n");
	SAY(s, "CONFIG GET list-max-listpack-size",
	    "*2\r\n$22\r\nlist-max-listpack-size\r\n$1\r\n7\r\n");
	SAY(s, "CONFIG GET hash-max-listpack-entries",
	    "*2\r\n$25\r\nhash-max-listpack-entries\r\n$1\r\n0\r\n");
	SAY(s, "CONFIG SET hz 20 lookahead x",
	    CONFIG_FAILED("lookahead", "argument couldn't be parsed into an integer"));
	SAY(s, "CONFIG SET hz 20 HZ 30", CONFIG_FAILED("hz", "duplicate parameter"));
	SAY(s, "CONFIG GET hz", "*2\r\n$2\r\nhz\r\n$2\r\n10\r\n");
	SAY(s, "CONFIG SET enable-debug-command yes",
	    CONFIG_FAILED("enable-debug-command", "can't set immutable config"));
	SAY(s, "CONFIG SET save \"60 1\"",
	    CONFIG_FAILED(
		"save", "this server saves no keys: restart it with --save or --data-dir"));
	SAY(s, "CONFIG SET masterauth secret client-output-buffer-limit \"pubsub 1mb 0 0\"",
	    "+OK\r\n");
	SAY(s, "CONFIG GET masterauth", "*2\r\n$10\r\nmasterauth\r\n$0\r\n\r\n");
	cr_assert_eq(talk_machine(talk, 0)->settings.subscriber_buffer, 1 << 20);
}

Test(tools, shutdown_checks_its_options)
{
	SAY(s, "SHUTDOWN save nosave", "-ERR syntax error\r\n");
	SAY(s, "SHUTDOWN now abort", "-ERR syntax error\r\n");
	SAY(s, "SHUTDOWN soon", "-ERR syntax error\r\n");
	SAY(s, "SHUTDOWN ABORT", "-ERR No shutdown in progress.\r\n");
}

Test(tools, there_are_no_functions_to_list_or_flush)
{
	SAY(s, "FUNCTION FLUSH", "+OK\r\n");
	SAY(s, "FUNCTION FLUSH async", "+OK\r\n");
	SAY(s, "FUNCTION FLUSH soon", "-ERR FUNCTION FLUSH only supports SYNC|ASYNC option\r\n");
	SAY(s, "FUNCTION LIST", "*0\r\n");
	SAY(s, "FUNCTION other", "-ERR unknown subcommand 'other'. Try FUNCTION HELP.\r\n");
}

/* Appends library NUMBER, which has the one function FUNCTION. */
static void
append_library(struct buffer *to, unsigned number, const char *function)
{
	char code[64], error[LIBRARY_ERROR_MAX];
	struct buffer functions = {0};
	struct library_head head;
	struct script *script;

	(void)snprintf(code, sizeof(code), "#!lua name=l%u\n", number);
	script = library_script_new(slice_of_string(code), &head, error);
	cr_assert_not_null(script, "%s", error);
	libset_append_function(
	    &functions, &(struct function){slice_of_string(function), SLICE_LITERAL(""), 0});
	libset_append_script(to, head.name, script, buffer_bytes(&functions));
	buffer_fini(&functions);
	script_release(&script);
}

/* Replaces *SET by a libset with LIBRARIES. Returns how many functions were made for that. */
static size_t
change_libset(struct libset **set, struct slice libraries)
{
	char error[LIBRARY_ERROR_MAX];
	struct libset *next = libset_new(*set, 1, libraries, error);
	size_t made = 0;

	cr_assert_not_null(next, "%s", error);
	for (size_t i = 0; i < next->function_count; i++) {
		struct script *f = next->functions[i], *found;

		found = *set != NULL ? libset_find(*set, slice_of(f->text, f->len)) : NULL;
		made += found != f;
		script_release(&found);
		if ((found = libset_find(next, slice_of(f->text, f->len))) != f)
			cr_assert_fail("%s is not found", f->text);
		script_release(&found);
	}
	libset_release(set);
	*set = next;
	return made;
}

/* Returns BASE with library NUMBER, which has the one function FUNCTION. */
static struct libset *
extend_libset(const struct libset *base, unsigned number, const char *function)
{
	char error[LIBRARY_ERROR_MAX];
	struct buffer added = {0};
	struct libset *r;

	append_library(&added, number, function);
	r = libset_extend(base, number, buffer_bytes(&added), error);
	buffer_fini(&added);
	return r;
}

static bool
has_library(const struct libset *r, const char *name)
{
	struct library library;

	return libset_find_library(r, slice_of_string(name), &library);
}

Test(tools, added_libraries_leave_the_others_in_place)
{
	char name[16], error[LIBRARY_ERROR_MAX];
	struct libset *set = libset_new(NULL, 0, SLICE_LITERAL(""), error), *one, *other;
	struct buffer record = {0};
	unsigned copies = 0;

	for (unsigned i = 0; i < 100; i++) {
		(void)snprintf(name, sizeof(name), "f%u", i);
		one = extend_libset(set, i, name);
		copies += one->libraries.ptr != set->libraries.ptr;
		libset_release(&set);
		set = one;
	}
	cr_assert_leq(copies, 7);

	/* Two changes of one libset, and one that fails, do not disturb each other. */
	one = extend_libset(set, 100, "f100");
	other = extend_libset(set, 101, "f100");
	cr_assert(has_library(one, "l100") && !has_library(one, "l101"));
	cr_assert(has_library(other, "l101") && !has_library(other, "l100"));
	cr_assert(has_library(other, "l0") && !has_library(set, "l100"));
	libset_release(&set);
	cr_assert_null(extend_libset(one, 102, "f0"));
	set = extend_libset(one, 103, "f103");
	cr_assert(has_library(set, "l103") && !has_library(set, "l102"));
	libset_release(&one);
	libset_release(&other);

	for (size_t size = libset_record_size(set); record.len < size;)
		libset_append_record(&record, set, record.len, MIN(size - record.len, 7));
	one = libset_of_record(NULL, buffer_bytes(&record));
	cr_assert(one != NULL && one->function_count == 102);
	libset_release(&one);
	libset_release(&set);
	buffer_fini(&record);
}

Test(tools, a_change_of_functions_parses_only_the_new_libraries)
{
	enum { COUNT = 200 };
	char name[16], error[LIBRARY_ERROR_MAX];
	struct buffer all = {0}, others = {0};
	struct libset *set = NULL;

	for (unsigned i = 0; i < COUNT; i++) {
		(void)snprintf(name, sizeof(name), "f%u", i * 37 % COUNT);
		append_library(&all, i, name);
		if (i % 50 != 0)
			append_library(&others, i, name);
		cr_assert_eq(change_libset(&set, buffer_bytes(&all)), 1);
	}
	append_library(&all, COUNT, "F0");
	cr_assert_null(libset_new(set, 1, buffer_bytes(&all), error));
	cr_assert_str_eq(error, "Function F0 already exists");

	/* The name of a dropped function is free. */
	append_library(&others, COUNT, "F0");
	cr_assert_eq(change_libset(&set, buffer_bytes(&others)), 1);
	cr_assert(set->library_count == COUNT - 3 && set->function_count == COUNT - 3);
	cr_assert_null(libset_find(set, SLICE_LITERAL("f50")));
	libset_release(&set);
	buffer_fini(&all);
	buffer_fini(&others);
}

static void
log_slow(unsigned op, const char *key, uint64_t second, uint64_t microseconds)
{
	struct slow_entry e = {
	    .op = (uint16_t)op, .ended = second * 1000000, .keys = key[0] != '\0'};

	e.weight = e.spent[SLOW_WORK] = microseconds;
	slow_key_set(&e, slice_of_string(key));
	slow_log_add(talk_machine(talk, 0)->server.slow, &e);
}

Test(tools, slowlog_and_latency_show_the_slow_log)
{
	SAY(s, "CONFIG SET slowlog-log-slower-than -1", "+OK\r\n");
	SAY(s, "SLOWLOG RESET", "+OK\r\n");
	log_slow(OP_RESP_CLIENT_LIST, "", 100, 50000);
	log_slow(OP_RESP_GET, "k", 101, 20000);
	SAY(s, "SLOWLOG LEN", ":2\r\n");
	SAY(s, "SLOWLOG GET 1", "*1\r\n*6\r\n");
	cr_assert_geq(hear_number(s, ':'), 1);
	HEAR(s, ":101\r\n:20000\r\n*2\r\n$3\r\nget\r\n$1\r\nk\r\n$3\r\n?:0\r\n$0\r\n\r\n");
	talk_machine(talk, 0)->settings.dump_enabled = false;
	SAY(s, "SLOWLOG GET 1", "*1\r\n*6\r\n");
	(void)hear_number(s, ':');
	HEAR(s, ":101\r\n:20000\r\n*1\r\n$3\r\nget\r\n$3\r\n?:0\r\n$0\r\n\r\n");
	SAY(s, "LATENCY LATEST", "*1\r\n*4\r\n$7\r\ncommand\r\n:101\r\n:20\r\n:50\r\n");
	SAY(s, "LATENCY HISTORY command", "*2\r\n*2\r\n:100\r\n:50\r\n*2\r\n:101\r\n:20\r\n");
	EXPECT_TEXT(s, "LATENCY DOCTOR", "70 ms: time spent executing");
	SAY(s, "LATENCY RESET", ":1\r\n");
	SAY(s, "LATENCY LATEST", "*0\r\n");
	SAY(s, "SLOWLOG LEN", ":2\r\n");
}

Test(tools, latency_histogram_counts_each_command)
{
	int64_t bound = 0, calls = 0;

	SAY(s, "CONFIG RESETSTAT", "+OK\r\n");
	for (unsigned i = 0; i < 3; i++)
		SAY(s, "GET none", "$-1\r\n");
	SAY(s, "LATENCY HISTOGRAM set nothing", "*0\r\n");
	SAY(s, "LATENCY HISTOGRAM GET",
	    "*2\r\n$3\r\nget\r\n*4\r\n$5\r\ncalls\r\n:3\r\n$14\r\nhistogram_usec\r\n");
	for (int64_t n = hear_number(s, '*'); n > 0; n -= 2) {
		const int64_t next = hear_number(s, ':'), sum = hear_number(s, ':');

		cr_assert(next > bound && (next & (next - 1)) == 0 && sum > calls);
		bound = next;
		calls = sum;
	}
	cr_assert_eq(calls, 3);
	SAY(s, "LATENCY HISTOGRAM config", "*2\r\n$16\r\nconfig|resetstat\r\n");
}

Test(tools, command_describes_the_table)
{
	SAY(s, "COMMAND INFO nothing client|ID",
	    "*2\r\n$-1\r\n*10\r\n$9\r\nclient|id\r\n:2\r\n*0\r\n:0\r\n:0\r\n:0\r\n"
	    "*2\r\n+@slow\r\n+@connection\r\n*0\r\n*0\r\n*0\r\n");
	SAY(s, "COMMAND LIST FILTERBY PATTERN slowlog|r*", "*1\r\n$13\r\nslowlog|reset\r\n");
	SAY(s, "COMMAND GETKEYS set k v", "*1\r\n$1\r\nk\r\n");
	SAY(s, "COMMAND GETKEYSANDFLAGS LMOVE a b LEFT LEFT",
	    "*2\r\n*2\r\n$1\r\na\r\n*3\r\n+RW\r\n+access\r\n+delete\r\n"
	    "*2\r\n$1\r\nb\r\n*2\r\n+RW\r\n+insert\r\n");
	SAY(s, "COMMAND GETKEYSANDFLAGS HGETDEL h FIELDS 1 f",
	    "*1\r\n*2\r\n$1\r\nh\r\n*3\r\n+RW\r\n+access\r\n+delete\r\n");
	SAY(s, "COMMAND GETKEYS get", "-ERR Invalid number of arguments specified for command\r\n");
	SAY(s, "COMMAND GETKEYS client id", "-ERR The command has no key arguments\r\n");
	SAY(s, "COMMAND GETKEYS nothing k", "-ERR Invalid command specified\r\n");
	SAY(s, "MODULE HELP",
	    "*5\r\n+MODULE <subcommand> [<arg> [value] [opt] ...]. Subcommands are:\r\n+HELP\r\n");
}

Test(tools, synopsis)
{
	struct synopsis_argument a[SYNOPSIS_MAX], in[SYNOPSIS_MAX];

	cr_assert_eq(synopsis_read(SLICE_LITERAL("key [NX | EX seconds] f v [f v ...]"), a), 3);
	cr_assert(a[0].kind == SYNOPSIS_VALUE && slice_is(a[0].name, "key") && !a[0].optional);
	cr_assert(a[1].kind == SYNOPSIS_ONE_OF && a[1].optional && !a[1].multiple);
	cr_assert_eq(synopsis_children(&a[1], in), 2);
	cr_assert(in[0].kind == SYNOPSIS_TOKEN && slice_is(in[0].token, "NX"));
	cr_assert(slice_is(in[1].token, "EX") && slice_is(in[1].name, "seconds"));
	cr_assert(a[2].kind == SYNOPSIS_BLOCK && a[2].multiple && !a[2].optional);
	cr_assert_eq(synopsis_children(&a[2], in), 2);
	cr_assert_eq(synopsis_read(SLICE_LITERAL("[channel [channel ...]]"), a), 1);
	cr_assert(a[0].optional && synopsis_children(&a[0], in) == 1 && in[0].multiple);
}

Test(across_nodes, client_reply_mutes_local_forwarded_and_long_replies)
{
	struct talk *t = talk_new(3);
	struct speaker *c = talk_client(t, 0);
	char key[64];

	talk_ask(c, "CLIENT REPLY OFF");
	for (unsigned i = 0; i < 600; i++)
		talk_ask(c, "SET k%u v", i);
	talk_ask(c, "KEYS *");
	talk_ask(c, "NOTHING");
	SAY(c, "CLIENT REPLY ON", "+OK\r\n");
	talk_ask(c, "CLIENT REPLY SKIP");
	talk_ask(c, "INFO");
	talk_ask(c, "GET %s", talk_key_of(t, 1, "k", key));
	talk_ask(c, "CLIENT REPLY SKIP");
	talk_ask(c, "GET %s", key);
	SAY(c, "DBSIZE", "$1\r\nv\r\n:600\r\n");
	talk_ask(c, "CLIENT REPLY OFF");
	SAY(c, "RESET", "+RESET\r\n");
	talk_free(t);
}

Test(across_nodes, notifications_are_set_for_all_nodes)
{
	struct talk *t = talk_new(2);
	struct speaker *c = talk_client(t, 0), *other = talk_client(t, 1);

	SAY(c, "CONFIG SET notify-keyspace-events Q",
	    CONFIG_FAILED(
		"notify-keyspace-events", "Invalid event class character. Use 'Ag$lshzxeKEtmdn'."));
	SAY(c, "CONFIG SET notify-keyspace-events Egx", "+OK\r\n");
	SAY(other, "CONFIG GET notify*", "*2\r\n$22\r\nnotify-keyspace-events\r\n$3\r\ngxE\r\n");
	talk_free(t);
}

Test(tools, subscribers_are_shown)
{
	struct speaker *other = talk_client(talk, 0);

	SAY(other, "PSUBSCRIBE a*", "*3\r\n$10\r\npsubscribe\r\n$2\r\na*\r\n:1\r\n");
	EXPECT_TEXT(s, "CLIENT LIST TYPE pubsub", " flags=P db=0 sub=0 psub=1 ssub=0 ", "!flags=N");
	EXPECT_TEXT(s, "INFO", "pubsub_clients:1\r\n", "pubsub_patterns:1\r\n");
}

static bool
was_fetched(struct talk *t, unsigned node, const char *name)
{
	struct store *st = talk_machine(t, node)->worker->store;
	const struct store_key key = store_key(st, name, strlen(name));
	struct store_entry entry;
	bool fetched;

	store_enter(st, &key, &entry);
	fetched = entry.found && entry.view.fetched;
	store_leave(&entry);
	return fetched;
}

Test(across_nodes, no_touch_holds_on_the_primary)
{
	struct talk *t = talk_new(2);
	struct speaker *c = talk_client(t, 0);
	char key[64];

	for (unsigned node = 0; node < 2; node++) {
		talk_ask(c, "SET %s v", talk_key_of(t, node, "k", key));
		talk_ask(c, "CLIENT NO-TOUCH ON");
		talk_ask(c, "GET %s", key);
		HEAR(c, "+OK\r\n+OK\r\n$1\r\nv\r\n");
		cr_assert_not(was_fetched(t, node, key));
		talk_ask(c, "CLIENT NO-TOUCH OFF");
		talk_ask(c, "GET %s", key);
		HEAR(c, "+OK\r\n$1\r\nv\r\n");
		cr_assert(was_fetched(t, node, key));
	}
	talk_free(t);
}

/* tools.py waits for a real replica. */
Test(across_nodes, wait_ends_when_no_more_replicas_can_come)
{
	struct talk *t = talk_new_replicated(3, 2);
	struct speaker *c = talk_client(t, 0);

	SAY(c, "WAIT 9 0", ":2\r\n");
	SAY(c, "WAIT 1 -1", "-ERR timeout is negative\r\n");
	talk_free(t);
}
