/* t/keeper/ask_etcd.c: asks an etcd what it reads, for the tests in Python: ask_etcd URLS [CA [CERT KEY [LOGIN]]], "" = none.
 *
 * A line of the input is a request: words of the form check KEY REVISION, equals KEY VALUE, put KEY VALUE, delete KEY, fetch KEY, read BEGINNING, timeout MS. A line
 * of the output is its answer, as JSON; null where there is none. */
#include <errno.h>
#include <event2/event.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "base/number.h"
#include "server/keeper/etcd.h"

static struct event_base *base;

static json_t *
entry(const struct registry_entry *e)
{
	return json_pack("{s:s, s:I, s:s%}", "key", e->key, "revision", (json_int_t)e->revision,
	    "value", e->value.len > 0 ? e->value.ptr : "", e->value.len);
}

static void
on_answer(void *context, const struct registry_answer *a)
{
	json_t *all = json_null(), *entries = json_array();

	(void)context;
	for (unsigned i = 0; a != NULL && i < a->entry_count; i++)
		(void)json_array_append_new(entries, entry(&a->entries[i]));
	if (a != NULL)
		all = json_pack("{s:b, s:I, s:s, s:o, s:O}", "done", a->done, "revision",
		    (json_int_t)a->revision, "store", a->store != 0 ? "some" : "none", "fetched",
		    entry(&a->fetched), "entries", entries);
	(void)json_dumpf(all, stdout, JSON_COMPACT | JSON_ENCODE_ANY);
	(void)putchar('\n');
	(void)fflush(stdout);
	json_decref(entries);
	json_decref(all);
	(void)event_base_loopbreak(base);
}

static char *
next_word(char **line)
{
	char *word = strsep(line, " \n");

	if (word == NULL) {
		(void)fprintf(stderr, "a word is missing\n");
		exit(EXIT_FAILURE);
	}
	return word;
}

static void
copy_key(char to[REGISTRY_KEY_MAX], const char *from)
{
	(void)snprintf(to, REGISTRY_KEY_MAX, "%s", from);
}

/* Adds WORD, and what follows it in LINE, to R. */
static void
take_word(struct registry_request *r, const char *word, char **line, uint64_t *timeout)
{
	if (strcmp(word, "check") == 0) {
		copy_key(r->checks[r->check_count].key, next_word(line));
		(void)number_parse_u64(
		    slice_of_string(next_word(line)), &r->checks[r->check_count++].revision);
	} else if (strcmp(word, "equals") == 0) {
		copy_key(r->checks[r->check_count].key, next_word(line));
		(void)snprintf(r->checks[r->check_count++].value, REGISTRY_COMPARED_MAX, "%s",
		    next_word(line));
	} else if (strcmp(word, "put") == 0) {
		copy_key(r->writes[r->write_count].key, next_word(line));
		r->writes[r->write_count++].value = slice_of_string(next_word(line));
	} else if (strcmp(word, "delete") == 0) {
		copy_key(r->writes[r->write_count++].key, next_word(line));
	} else if (strcmp(word, "fetch") == 0) {
		copy_key(r->fetches, next_word(line));
	} else if (strcmp(word, "read") == 0) {
		copy_key(r->reads, next_word(line));
	} else if (strcmp(word, "timeout") == 0) {
		(void)number_parse_u64(slice_of_string(next_word(line)), timeout);
	}
}

static void
ask(struct etcd *e, char *line)
{
	static struct registry_request r;
	uint64_t timeout = 5000;
	char *word;

	memset(&r, 0, sizeof(r));
	while ((word = strsep(&line, " \n")) != NULL)
		take_word(&r, word, &line, &timeout);
	etcd_ask(e, &r, timeout * 1000000);
	(void)event_base_dispatch(base);
}

static const char *
file(int argc, char **argv, int i)
{
	return i < argc && argv[i][0] != '\0' ? argv[i] : NULL;
}

int
main(int argc, char **argv)
{
	struct etcd_options options = {.ca = file(argc, argv, 2),
	    .cert = file(argc, argv, 3),
	    .key = file(argc, argv, 4),
	    .login = file(argc, argv, 5)};
	char error[ETCD_ERROR_MAX], *line = NULL;
	struct etcd *e;
	size_t size = 0;

	log_init("ask_etcd", LOG_LEVEL_INFO, false);
	if (argc < 2 || !etcd_urls_parse(slice_of_string(argv[1]), &options.urls, error) ||
	    !etcd_check(&options, error)) {
		(void)fprintf(stderr, "%s\n", argc < 2 ? "there is no URL" : error);
		return EXIT_FAILURE;
	}
	base = event_base_new();
	e = base != NULL ? etcd_new(base, &options, on_answer, NULL) : NULL;
	while (e != NULL && getline(&line, &size, stdin) > 0)
		ask(e, line);
	free(line);
	etcd_free(&e);
	event_base_free(base);
	return EXIT_SUCCESS;
}
