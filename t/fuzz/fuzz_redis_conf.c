/* t/fuzz/fuzz_redis_conf.c: any redis.conf. An error starts with the file's name, and the users of an
 * accepted file are consistent. Files that name other files are left out. */
#include <stdint.h>
#include <strings.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/config_file.h"
#include "server/main/redis_conf/redis_conf.h"
#include "server/main/redis_conf/syntax.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static bool
find_other_file(void *found, char *text, struct config_place place, char **include, char *problem)
{
	struct redis_words words;

	(void)place;
	(void)include;
	(void)problem;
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
	ASSERT(conf->settings.users != NULL || (anybody != NULL && user_is_free(anybody)));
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
		if (redis_conf_init(&conf, path, "/nonexistent/", &above, notes, error))
			look(&conf);
		else
			ASSERT(strstr(error, path) != NULL);
		redis_conf_fini(&conf);
	}
	(void)fclose(notes);
	(void)close(fd);
	return 0;
}
