/* server/main/redis_data/choose.c: see choose.h. */
#include "server/main/redis_data/choose.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static const char *
name_or(const char *name, const char *otherwise)
{
	return name[0] != '\0' ? name : otherwise;
}

static bool
join(char path[PATH_MAX], const char *directory, const char *name)
{
	const size_t len = strlen(directory);
	const char *slash = len == 0 || directory[len - 1] == '/' ? "" : "/";

	if (name[0] == '/')
		directory = slash = "";
	return snprintf(path, PATH_MAX, "%s%s%s", directory, slash, name) < PATH_MAX;
}

/* A directory that cannot be searched may hold the file too. */
static bool
look_for(char path[PATH_MAX], const char *directory, const char *name)
{
	if (join(path, directory, name) &&
	    (access(path, F_OK) == 0 || (errno != ENOENT && errno != ENOTDIR)))
		return true;
	path[0] = '\0';
	return false;
}

static void
choose_in(struct redis_choice *c, const struct redis_files *f, const char *directory, bool guesses)
{
	const char *log = name_or(f->aof, "appendonly.aof");
	const char *logs = name_or(f->aof_directory, "appendonlydir");
	char manifest[3 * PATH_MAX], aof[PATH_MAX] = "", rdb[PATH_MAX] = "";
	const char *other;
	bool has_aof;

	(void)snprintf(manifest, sizeof(manifest), "%s/%s.manifest", logs, log);
	has_aof = look_for(aof, directory, manifest) || look_for(aof, directory, log);
	(void)look_for(rdb, directory, name_or(f->rdb, "dump.rdb"));
	c->is_aof = guesses ? has_aof : f->appendonly == APPENDONLY_YES;
	memcpy(c->path, c->is_aof ? aof : rdb, PATH_MAX);
	other = c->is_aof ? rdb : aof;
	if (other[0] != '\0' || c->path[0] != '\0')
		memcpy(c->other, other, PATH_MAX);
	/* The manifest may have another name, or be lost. */
	if (!has_aof && c->other[0] == '\0')
		(void)look_for(c->other, directory, logs);
}

void
redis_choose(struct redis_choice *c, const struct redis_files *files, const char *data_dir)
{
	const struct redis_files defaults = {.appendonly = APPENDONLY_UNSET};

	*c = (struct redis_choice){0};
	if (files != NULL)
		choose_in(c, files, files->directory, false);
	else
		files = &defaults;
	if (c->path[0] == '\0' && data_dir != NULL && access(data_dir, X_OK) == 0)
		choose_in(c, files, data_dir, files->appendonly == APPENDONLY_UNSET);
}

void
redis_locate_rdb(char path[PATH_MAX], const struct redis_files *files, const char *data_dir)
{
	const char *name = name_or(files != NULL ? files->rdb : "", "dump.rdb");
	const char *directory = files != NULL ? files->directory : data_dir;

	if (look_for(path, directory, name) || (data_dir != NULL && look_for(path, data_dir, name)))
		return;
	if (!join(path, directory, name))
		path[0] = '\0';
}
