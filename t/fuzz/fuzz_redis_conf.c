/* t/fuzz/fuzz_redis_conf.c: any redis.conf, and its words as arguments. Each line is also searched
 * for a login.
 * An error starts with the file's name, and the users of an
 * accepted file are consistent. Files that name other files are left out. */
#include <stdint.h>
#include <strings.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/config_file.h"
#include "base/redis_words.h"
#include "server/main/login_request.h"
#include "server/main/redis_conf/redis_conf.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static bool
find_other_file(void *found, char *text, struct config_place place, char **include, char *problem)
{
	struct redis_words words;

	(void)place;
	(void)include;
	(void)problem;
	(void)login_request_in_line(text);
	if (redis_words_split(&words, text, true) == NULL && words.count > 0)
		*(bool *)found |= strcasecmp(words.list[0], "include") == 0 ||
		    strcasecmp(words.list[0], "aclfile") == 0;
	free(words.list);
	return true;
}

static void
look(const struct redis_conf *conf)
{
	const struct user *anybody = users_anybody(&conf->users);

	for (unsigned id = 0; id < SETTING_COUNT; id++)
		ASSERT(conf->settings.given[id] == (conf->origin[id] != NULL));
	for (unsigned id = 0; id < TUNING_COUNT; id++) {
		struct redis_tuning_value loaded = {0};
		char word[TUNING_VALUE_SIZE];

		if (!conf->tuning.values[id].is_set)
			continue;
		redis_tuning_to_word(&conf->tuning.values[id], word);
		ASSERT(strchr(word, ' ') == NULL && redis_tuning_from_word(id, word, &loaded));
	}
	ASSERT(conf->settings.users != NULL || (anybody != NULL && user_is_free(anybody)));
}

/* The first word of each line gets two dashes. */
static void
try_arguments(struct slice text, const char *program, const struct settings *above, FILE *notes)
{
	char *argv[64] = {strdup(program)}, error[CONFIG_ERROR_MAX];
	struct redis_arguments arguments;
	struct redis_conf conf;
	bool names_a_file = false;
	int argc = 1;

	while (text.len > 0) {
		struct slice line = slice_take_until(&text, '\n');

		for (const char *dashes = "--"; line.len > 0 && argc < 63; dashes = "", argc++) {
			const struct slice word = slice_take_until(&line, ' ');

			ASSERT(asprintf(&argv[argc], "%s%.*s", word.len > 0 ? dashes : "",
				   (int)word.len, word.ptr) >= 0);
		}
	}
	ASSERT(redis_arguments_init(&arguments, argc, argv));
	redis_arguments_hide_secrets(&arguments);
	(void)config_file_read_memory(
	    "", buffer_bytes(&arguments.lines), find_other_file, &names_a_file, error);
	if (!names_a_file) {
		if (redis_conf_init(&conf, NULL, &arguments, "/nonexistent/", above, notes, error))
			look(&conf);
		else
			ASSERT(strstr(error, "command line") != NULL);
		redis_conf_fini(&conf);
	}
	redis_arguments_fini(&arguments);
	while (argc-- > 0)
		free(argv[argc]);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const int fd = memfd_create("redis.conf", MFD_CLOEXEC);
	char path[64], error[CONFIG_ERROR_MAX];
	FILE *notes = fopen("/dev/null", "we");
	bool names_a_file = false;
	char peers[] = "a=127.0.0.1:6379/7379";
	struct settings above;
	struct redis_conf conf;

	/* Some directives have an effect only beside these options. */
	settings_init(&above);
	above.peers = size % 2 == 0 ? peers : NULL;
	above.sentinel_port = size % 4 < 2 ? 26379 : 0;
	ASSERT(fd >= 0 && notes != NULL && write(fd, data, size) == (ssize_t)size);
	(void)snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
	(void)config_file_read_text(path, find_other_file, &names_a_file, error);
	if (!names_a_file) {
		if (redis_conf_init(&conf, path, &(struct redis_arguments){0}, "/nonexistent/",
			&above, notes, error))
			look(&conf);
		else
			ASSERT(strstr(error, path) != NULL);
		redis_conf_fini(&conf);
	}
	try_arguments(slice_of((const char *)data, size), "redis-server", &above, notes);
	try_arguments(slice_of((const char *)data, size), "ringcached", &above, notes);
	(void)fclose(notes);
	(void)close(fd);
	return 0;
}
