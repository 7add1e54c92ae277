/* server/main/process_flash.c: the steps of --flash and -o ext_path. See process.h. */
#include <libgen.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sysexits.h>

#include "base/log.h"
#include "server/flash/flash.h"
#include "server/main/process.h"
#include "server/settings/flash_option.h"

static int
refuse(const struct settings *s, const struct flash_option *o, const char *reason)
{
	if (!o->is_ext_path) {
		log_error("--flash: %s", reason);
		return EX_CONFIG;
	}
	log_warn("ext_path is ignored: %s. Only %llu MB of items fit; correct that, raise -m, add "
		 "nodes, or use --compress",
	    reason, (unsigned long long)s->memory_limit >> 20);
	return 0;
}

static bool
stat_directory(const struct flash_option *o, struct stat *info)
{
	char copy[PATH_MAX];

	memcpy(copy, o->path, sizeof(copy));
	return stat(dirname(copy), info) == 0 && S_ISDIR(info->st_mode);
}

/* Earlier releases ignored ext_path, so an upgrade must not fill the journal's disk with it. */
static enum flash_verdict
choose(const struct settings *s, struct flash_option *o, char reason[SETTINGS_ERROR_MAX])
{
	const enum flash_verdict verdict = flash_option_of(s, o, reason);
	struct stat directory, journal;

	if (verdict != FLASH_WANTED)
		return verdict;
	if (!stat_directory(o, &directory))
		(void)snprintf(
		    reason, SETTINGS_ERROR_MAX, "the directory of %.200s does not exist", o->path);
	else if (o->is_ext_path && s->data_dir != NULL && stat(s->data_dir, &journal) == 0 &&
	    journal.st_dev == directory.st_dev)
		(void)snprintf(reason, SETTINGS_ERROR_MAX,
		    "%.200s could fill the file system of --data-dir; use --flash if that has room",
		    o->path);
	else
		return FLASH_WANTED;
	return FLASH_REFUSED;
}

bool
uses_flash(const struct settings *s)
{
	char reason[SETTINGS_ERROR_MAX];
	struct flash_option o;

	return choose(s, &o, reason) == FLASH_WANTED;
}

int
check_flash(struct process *p)
{
	char reason[SETTINGS_ERROR_MAX];
	struct flash_option o;

	return choose(&p->settings, &o, reason) == FLASH_REFUSED ? refuse(&p->settings, &o, reason)
								 : 0;
}

static bool
is_eager(void)
{
#ifdef DEBUG_COMMANDS
	return getenv("RINGCACHED_FLASH_EAGER") != NULL;
#else
	return false;
#endif
}

int
open_flash(struct process *p)
{
	const struct settings *s = &p->settings;
	char reason[SETTINGS_ERROR_MAX], error[FLASH_ERROR_MAX];
	struct flash_option o;
	const enum flash_verdict verdict = choose(s, &o, reason);

	if (verdict != FLASH_WANTED)
		return verdict == FLASH_REFUSED ? refuse(s, &o, reason) : 0;
	p->flash = flash_open(&(struct flash_options){.path = o.path,
				  .size = o.size,
				  .value_min = o.value_min,
				  .write_rate = s->flash_write_rate,
				  .memory_limit = s->memory_limit,
				  .workers = s->threads,
				  .timeout_ms = s->peer_timeout / 2,
				  .overwrites = o.is_ext_path,
				  .syncs = s->data_dir != NULL,
				  .is_eager = is_eager()},
	    error);
	if (p->flash == NULL)
		return refuse(s, &o, error);
	if (o.is_ext_path)
		log_notice("ext_path: using %s as with --flash; --flash=off prevents that", o.path);
	return 0;
}

void
close_flash(struct process *p)
{
	flash_close(&p->flash);
}

int
start_flash(struct process *p)
{
	const int result = p->flash != NULL ? flash_start(p->flash, &p->server) : 0;

	if (result == 0)
		return 0;
	(void)fprintf(stderr, "cannot start the threads of --flash: %s\n", strerror(-result));
	return EX_OSERR;
}

void
stop_flash(struct process *p)
{
	if (p->flash != NULL)
		flash_stop(p->flash);
}
