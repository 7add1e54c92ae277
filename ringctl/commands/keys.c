/* ringctl/commands/keys.c: get, set, del, flush-prefix: any node answers for any key. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/number.h"
#include "ringctl/commands/commands.h"

#define KEY_MAX    250u
#define PREFIX_MAX 200u
#define VALUE_MAX  ((size_t)1 << 30)

static void
check_key(const char *key)
{
	size_t len = strlen(key);

	if (len == 0 || len > KEY_MAX)
		die(STATUS_USAGE, "a key must be 1 to %u bytes long", KEY_MAX);
	if (strpbrk(key, " \t\r\n") != NULL)
		die(STATUS_USAGE, "a key must not contain spaces, tabs or line ends");
}

static json_t *
key_of(const struct arguments *a)
{
	return json_of(slice_of_string(a->words[0]));
}

static bool
is_error(const char *answer, size_t len)
{
	static const char *const errors[] = {"ERROR\r\n", "CLIENT_ERROR ", "SERVER_ERROR "};

	for (size_t i = 0; i < 3; i++)
		if (slice_has_prefix(slice_of(answer, len), errors[i]))
			return answer[len - 1] == '\n';
	return false;
}

static void
refuse_error(const char *answer, size_t len)
{
	if (is_error(answer, len))
		die(STATUS_REFUSED, "the server replied: %.*s", (int)(len - 2), answer);
}

/* ---------------------------------------------------------------- asking */

/* The answer to `get KEY` that says the same as ANSWER to `mg KEY f v`: "VA <bytes> f<flags>\r\n<value>\r\n" or
 * "EN\r\n". Frees ANSWER, or returns it where there is no value in it. */
static char *
as_get(const char *key, char *answer, size_t *len)
{
	const char *line = memchr(answer, '\n', *len);
	size_t size, head;
	unsigned flags;
	char *get;

	if (strcmp(answer, "EN\r\n") == 0)
		return answer;
	if (line == NULL || sscanf(answer, "VA %zu f%u", &size, &flags) != 2 ||
	    size > *len - (size_t)(line + 1 - answer))
		return answer;
	if ((get = malloc(size + KEY_MAX + 64)) == NULL)
		die(STATUS_USAGE, "out of memory for the value");
	head = (size_t)snprintf(get, KEY_MAX + 64, "VALUE %s %u %zu\r\n", key, flags, size);
	memcpy(get + head, line + 1, size);
	*len = head + size;
	get[*len] = '\0';
	free(answer);
	return get;
}

/* Asks the owner of KEY over its peer port, which the list of the node at A tells. Nodes take no "get" there, but
 * "mg". */
static char *
ask_owner(const struct options *o, const struct address *a, const char *key, struct slice request,
    size_t *len, const char **why)
{
	struct peer_client *op = operator_open(o, a, why);
	struct topology *t = op == NULL ? NULL : operator_topology(op, why);
	bool is_get = memcmp(request.ptr, "get ", 4) == 0;
	char get[KEY_MAX + 16], *answer = NULL;
	struct address owner;

	operator_close(&op);
	if (t == NULL)
		return NULL;
	owner = address_of(topology_node(t, owner_of(t, slice_of_string(key))));
	if ((op = operator_open(o, &owner, why)) != NULL) {
		if (is_get)
			request =
			    slice_of(get, (size_t)snprintf(get, sizeof(get), "mg %s f v\r\n", key));
		answer = operator_command(op, request, len, why);
		if (is_get && answer != NULL)
			answer = as_get(key, answer, len);
		operator_close(&op);
	}
	topology_free(&t);
	return answer;
}

/* What the first server that answers says to REQUEST, which is about KEY, or about no one key if that is NULL. */
static char *
ask(const struct options *o, const char *key, struct slice request, client_ends *ends, size_t *len)
{
	struct slice list = slice_of_string(o->server);
	const char *why = "";
	struct address a;

	while (address_next(&list, &a)) {
		char *answer = client_ask_at(o, &a, request, ends, len, &why);

		if (answer == NULL && key != NULL && is_operator(o) && client_needs_secret(why))
			answer = ask_owner(o, &a, key, request, len, &why);
		if (answer != NULL)
			return answer;
	}
	client_give_up(o, why);
}

/* ---------------------------------------------------------------- get */

/* Where the value begins, and its length; false where ANSWER is not "VALUE <key> <flags> <bytes>\r\n". */
static bool
value_of(const char *answer, size_t len, size_t *at, size_t *size)
{
	const char *line = memchr(answer, '\n', len);
	unsigned flags;

	if (line == NULL || sscanf(answer, "VALUE %*[^ ] %u %zu", &flags, size) != 2)
		return false;
	*at = (size_t)(line + 1 - answer);
	return true;
}

static bool
value_end(const char *answer, size_t len)
{
	size_t at, size;

	if (is_error(answer, len) || (len == 5 && memcmp(answer, "END\r\n", 5) == 0))
		return true;
	return value_of(answer, len, &at, &size) && len >= at + size + 7;
}

json_t *
run_get(const struct options *o, const struct arguments *a, enum status *status)
{
	char request[KEY_MAX + 16];
	size_t len, at, size;
	char *answer;
	json_t *result;

	check_key(a->words[0]);
	(void)snprintf(request, sizeof(request), "get %s\r\n", a->words[0]);
	answer = ask(o, a->words[0], slice_of_string(request), value_end, &len);
	refuse_error(answer, len);
	if (!value_of(answer, len, &at, &size)) {
		*status = STATUS_REFUSED;
		result = json_pack("{s:o, s:b}", "key", key_of(a), "found", 0);
	} else {
		json_t *value = json_stringn(answer + at, size);

		if (value == NULL && o->json)
			die(STATUS_REFUSED,
			    "the value is not valid text for JSON; try without --json");
		result = json_pack("{s:o, s:b, s:i, s:o*}", "key", key_of(a), "found", 1, "bytes",
		    (int)size, "value", value);
		if (!o->json) {
			(void)fwrite(answer + at, 1, size, stdout);
			(void)putchar('\n');
		}
	}
	free(answer);
	return result;
}

/* The value itself, which may be any bytes, was printed as it came. */
void
print_get(json_t *result)
{
	if (!json_is_true(json_object_get(result, "found")))
		(void)fprintf(stderr, "ringctl: key not found\n");
}

/* ---------------------------------------------------------------- set and del */

static char *
read_value(const char *word, size_t *len)
{
	size_t capacity = 65536, n;
	char *value;

	if (strcmp(word, "-") != 0) {
		*len = strlen(word);
		return strdup(word);
	}
	value = malloc(capacity);
	*len = 0;
	while (value != NULL && (n = fread(value + *len, 1, capacity - *len, stdin)) > 0) {
		*len += n;
		if (*len == capacity)
			value = capacity < VALUE_MAX ? realloc(value, capacity *= 2) : NULL;
	}
	return value;
}

/* What the server says to REQUEST, as a result; STATUS is refused unless that is GOOD. */
static json_t *
result_of(const struct options *o, struct slice request, const char *key, const char *good,
    enum status *status)
{
	size_t len;
	char *answer = ask(o, key, request, client_line_end, &len);
	json_t *result;

	refuse_error(answer, len);
	answer[strcspn(answer, "\r\n")] = '\0';
	if (strcmp(answer, good) != 0)
		*status = STATUS_REFUSED;
	result = json_pack("{s:o, s:o}", "key", json_of(slice_of_string(key)), "answer",
	    json_of(slice_of_string(answer)));
	free(answer);
	return result;
}

json_t *
run_set(const struct options *o, const struct arguments *a, enum status *status)
{
	const char *exptime = a->count == 3 ? a->words[2] : "0";
	size_t size, head;
	char *value, *request;
	json_t *result;
	int32_t seconds;

	check_key(a->words[0]);
	if (!number_parse_i32(slice_of_string(exptime), &seconds))
		die(STATUS_USAGE, "EXPTIME must be a number of seconds or a Unix time, at most %d",
		    INT32_MAX);
	value = read_value(a->words[1], &size);
	request = value == NULL ? NULL : malloc(size + KEY_MAX + 96);
	if (request == NULL)
		die(STATUS_USAGE, "out of memory for the value");
	head = (size_t)snprintf(
	    request, KEY_MAX + 96, "set %s 0 %d %zu\r\n", a->words[0], seconds, size);
	memcpy(request + head, value, size);
	memcpy(request + head + size, "\r\n", 2);
	result = result_of(o, slice_of(request, head + size + 2), a->words[0], "STORED", status);
	free(request);
	free(value);
	return result;
}

void
print_set(json_t *result)
{
	(void)puts(text_in(result, "answer"));
}

json_t *
run_del(const struct options *o, const struct arguments *a, enum status *status)
{
	char request[KEY_MAX + 16];

	check_key(a->words[0]);
	(void)snprintf(request, sizeof(request), "delete %s\r\n", a->words[0]);
	return result_of(o, slice_of_string(request), a->words[0], "DELETED", status);
}

void
print_del(json_t *result)
{
	print_set(result);
}

/* ---------------------------------------------------------------- flush-prefix */

/* With "user:*" the server would reply OK and leave the keys that were meant. */
static void
check_prefix(const struct options *o, const char *prefix)
{
	const size_t len = strlen(prefix);

	if (len == 0 || len > PREFIX_MAX)
		die(STATUS_USAGE, "a prefix must be 1 to %u bytes long", PREFIX_MAX);
	if (strpbrk(prefix, " \t\r\n") != NULL)
		die(STATUS_USAGE, "a prefix must not contain spaces, tabs or line ends");
	if (prefix[len - 1] == '*' && !o->force)
		die(STATUS_USAGE,
		    "a prefix is not a pattern: leave out the *, or add --force if the keys contain it");
}

json_t *
run_flush_prefix(const struct options *o, const struct arguments *a, enum status *status UNUSED)
{
	char request[PREFIX_MAX + 32], *answer;
	size_t len;

	check_prefix(o, a->words[0]);
	(void)snprintf(request, sizeof(request), "flush_prefix %s\r\n", a->words[0]);
	answer = ask(o, NULL, slice_of_string(request), client_line_end, &len);
	if (strcmp(answer, "ERROR\r\n") == 0)
		die(STATUS_REFUSED,
		    "the server does not know flush_prefix, which needs release 0.3.0");
	refuse_error(answer, len);
	if (strcmp(answer, "OK\r\n") != 0)
		die(STATUS_REFUSED, "the server's reply is not that of flush_prefix");
	free(answer);
	return json_pack("{s:o, s:s}", "prefix", key_of(a), "answer", "OK");
}

void
print_flush_prefix(json_t *result)
{
	print_set(result);
}
