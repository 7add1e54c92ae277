/* auth/sasl_config.c: see sasl_config.h. */
#include "auth/sasl_config.h"

#include <ctype.h>
#include <errno.h>
#include <string.h>
#include <strings.h>

#include "base/log.h"
#include "base/text_file.h"

#define FILE_MAX       65536u
#define DEFAULT_PLACES "/etc/sasl/memcached.conf:/etc/sasl2/memcached.conf"

static struct slice
unquoted(struct slice value)
{
	if (value.len < 2 || !byte_is_quote(value.ptr[0]))
		return value;
	if (memchr(value.ptr + 1, value.ptr[0], value.len - 1) != value.ptr + value.len - 1)
		return value;
	return slice_of(value.ptr + 1, value.len - 2);
}

static bool
is_name(struct slice name)
{
	for (size_t i = 0; i < name.len; i++) {
		if (!isalnum((unsigned char)name.ptr[i]) && memchr("-_", name.ptr[i], 2) == NULL)
			return false;
	}
	return name.len > 0;
}

static bool
parse(struct sasl_config *config, struct text_file *file)
{
	struct slice line;

	while (text_file_line(file, &line)) {
		const struct slice name = text_trimmed(slice_take_until(&line, ':'));
		const struct slice value = unquoted(text_trimmed(line));

		if (slice_has_prefix(name, "#"))
			continue;
		if (!is_name(name) || value.len == 0 ||
		    memchr(value.ptr, '\0', value.len) != NULL) {
			log_error("line %u of the SASL configuration %s is malformed; "
				  "expected option: value, as in \"mech_list: plain\"",
			    file->line, config->path);
			return false;
		}
		buffer_printf(&config->options, "%.*s%c%.*s%c", (int)name.len, name.ptr, '\0',
		    (int)value.len, value.ptr, '\0');
	}
	if (config->options.failed)
		log_error("out of memory");
	return !config->options.failed;
}

bool
sasl_config_try(struct sasl_config *config, struct slice place)
{
	struct text_file file;
	struct stat status;
	bool good;
	int error;

	if (config->path[0] != '\0')
		return true;
	(void)snprintf(config->path, PATH_MAX, "%.*s", (int)place.len, place.ptr);
	if (stat(config->path, &status) == 0 && S_ISDIR(status.st_mode))
		(void)snprintf(
		    config->path, PATH_MAX, "%.*s/memcached.conf", (int)place.len, place.ptr);
	error = text_file_init(&file, config->path, FILE_MAX);
	good = error == 0 && parse(config, &file);
	text_file_fini(&file);
	if (error == ENOENT || error == ENOTDIR) {
		config->path[0] = '\0';
		return true;
	}
	if (error != 0)
		log_error(
		    "cannot read the SASL configuration %s: %s", config->path, strerror(error));
	return good;
}

bool
sasl_config_find(struct sasl_config *config)
{
	const char *given = getenv("SASL_CONF_PATH");
	struct slice places = slice_of_string(given != NULL ? given : DEFAULT_PLACES);

	while (places.len > 0) {
		if (!sasl_config_try(config, slice_take_until(&places, ':')))
			return false;
	}
	if (given != NULL && config->path[0] == '\0')
		log_warn("SASL_CONF_PATH=%s has no memcached.conf, so the defaults apply", given);
	return true;
}

void
sasl_config_fini(struct sasl_config *config)
{
	if (config->options.data != NULL) /* sql_passwd, for example, is a secret */
		explicit_bzero(config->options.data, config->options.len);
	buffer_fini(&config->options);
	config->path[0] = '\0';
}

const char *
sasl_config_get(const struct sasl_config *config, const char *name)
{
	struct slice rest = buffer_bytes(&config->options);

	while (rest.len > 0) {
		const struct slice option = slice_take_until(&rest, '\0');
		const struct slice value = slice_take_until(&rest, '\0');

		if (strcasecmp(option.ptr, name) == 0)
			return value.ptr;
	}
	return NULL;
}
