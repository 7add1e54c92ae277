/* server/main/redis_conf/defaults.c: the defaults that depend on how the program was called. See
 * impl.h. */
#include <limits.h>
#include <unistd.h>

#include "server/main/redis_conf/impl.h"
#include "server/main/redis_data/choose.h"

static bool
is_given(const struct reading *r, enum directive d)
{
	return r->values[d].text != NULL;
}

static bool
can_have_journal(const struct reading *r)
{
	char path[PATH_MAX];

	(void)snprintf(path, sizeof(path), "%s" REDIS_DATA_DIRECTORY, r->directory);
	return access(r->directory, W_OK) == 0 || access(path, F_OK) == 0;
}

/* Redis starts in a directory to which it cannot write. In the image, that is a volume with the
 * wrong owner, whose user expects the keys to be saved. */
static bool
saves_unasked(const struct reading *r, FILE *notes)
{
	if (!r->arguments->is_redis_server)
		return r->has_file;
	if (r->arguments->is_in_image || can_have_journal(r))
		return true;
	(void)fprintf(notes,
	    "no keys will be saved, because %s is not writable; specify --dir, or --save \"\"\n",
	    r->directory);
	return false;
}

void
reading_choose_defaults(struct reading *r, FILE *notes)
{
	if (!is_given(r, DIRECTIVE_SAVE) && !is_given(r, DIRECTIVE_DIR) &&
	    r->values[DIRECTIVE_APPENDONLY].number == 0)
		r->values[DIRECTIVE_SAVE].number = saves_unasked(r, notes);
	if (is_given(r, DIRECTIVE_PROTECTED_MODE))
		return;
	/* As in Redis' image: no client of a container comes from its loopback address. */
	if (r->arguments->is_redis_server && r->arguments->is_in_image)
		r->values[DIRECTIVE_PROTECTED_MODE].number = 0;
	else if (!reading_replaces_redis(r) && !is_given(r, DIRECTIVE_BIND))
		r->values[DIRECTIVE_PROTECTED_MODE].number = VALUE_OF_PROFILE;
}

static bool
imply(struct redis_conf *conf, enum setting_id id, const char *text)
{
	char problem[SETTINGS_ERROR_MAX];

	ASSERT(conf->origin[id] == NULL);
	conf->origin[id] = strdup("the program's name");
	return conf->origin[id] != NULL && settings_set(&conf->settings, id, text, problem);
}

/* With a file, Redis can do CONFIG REWRITE even if it saves no keys. */
static bool
needs_state_dir(
    const struct reading *r, const struct settings *above, const struct redis_conf *conf)
{
	const bool has_place = conf->settings.data_dir != NULL || above->data_dir != NULL ||
	    above->memory_file != NULL;
	const bool is_standalone = above->peers == NULL && above->join == NULL;

	return r->has_file && is_standalone && !has_place && access(r->directory, W_OK) == 0;
}

bool
reading_imply_options(
    const struct reading *r, const struct settings *above, struct redis_conf *conf)
{
	if (!r->arguments->is_redis_server)
		return true;
	if (above->user == NULL && geteuid() == 0 && !imply(conf, SETTING_user, "root"))
		return false;
	if (needs_state_dir(r, above, conf) && !imply(conf, SETTING_state_dir, r->directory))
		return false;
	return imply(conf, SETTING_shutdown_command, NULL);
}
