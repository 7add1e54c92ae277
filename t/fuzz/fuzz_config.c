/* t/fuzz/fuzz_config.c: any configuration file. An error starts with the file's name, and accepted
 * settings can be checked and printed. */
#include <stdint.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/assert.h"
#include "server/main/sources.h"

#define DIRECTORY "/proc/self/fd/"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void
parse(const char *path, FILE *notes)
{
	char error[CONFIG_ERROR_MAX] = "", buffer[SETTINGS_ERROR_MAX];
	struct sources sources;

	sources_init(&sources, notes);
	if (!sources_add_file(&sources, path, error))
		ASSERT(strstr(error, DIRECTORY) != NULL);
	else if (sources_check_files(&sources, error) && sources_check_conflicts(&sources, error))
		for (unsigned id = 0; id < SETTING_COUNT; id++)
			ASSERT(settings_row(id)->name == NULL ||
			    settings_spell(&sources.merged, id, buffer)[0] != '\0');
	sources_fini(&sources);
}

/* Slashes are replaced, so that an include cannot reach the files of this machine. */
int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	FILE *notes = fopen("/dev/null", "w");
	int fd = memfd_create("config", MFD_CLOEXEC);
	char *text = malloc(size + 1), path[64];

	ASSERT(notes != NULL && fd >= 0 && text != NULL);
	for (size_t i = 0; i < size; i++)
		text[i] = (char)(data[i] == '/' ? '_' : data[i]);
	ASSERT(write(fd, text, size) == (ssize_t)size);
	(void)snprintf(path, sizeof(path), DIRECTORY "%d", fd);
	parse(path, notes);
	(void)close(fd);
	(void)fclose(notes);
	free(text);
	return 0;
}
