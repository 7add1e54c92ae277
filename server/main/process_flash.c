/* server/main/process_flash.c: the steps of --flash and -o ext_path. See process.h. */
#include <libgen.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sysexits.h>

#include "base/log.h"
#include "server/flash/flash.h"
#include "server/main/process.h"
#include "server/settings/flash_option.h"

/* What the settings ask for, without the files that are refused. */
struct choice {
	struct flash_options options;
	bool logs; /* each file of ext_path that is left out beside others */
	char reason[SETTINGS_ERROR_MAX];
};

static int
refuse(const struct settings *s, const struct choice *c, const char *reason)
{
	if (!c->options.is_ext_path) {
		log_error("--flash: %s", reason);
		return EX_CONFIG;
	}
	log_warn("ext_path is ignored: %s. Only %llu MB of items fit; correct that, raise -m, add "
		 "nodes, or use --compress",
	    reason, (unsigned long long)s->memory_limit >> 20);
	return 0;
}

static bool
stat_directory(struct slice path, struct stat *info)
{
	char copy[PATH_MAX];

	(void)snprintf(copy, sizeof(copy), "%.*s", (int)path.len, path.ptr);
	return stat(dirname(copy), info) == 0 && S_ISDIR(info->st_mode);
}

/* Earlier releases ignored ext_path, so an upgrade must not fill the journal's disk with it. */
static bool
accepts_file(const struct settings *s, const struct flash_entry *e, struct choice *c)
{
	const int len = (int)MIN(e->path.len, 200);
	struct stat directory, journal;

	if (e->refusal != NULL)
		(void)snprintf(
		    c->reason, sizeof(c->reason), "%.*s: %s", len, e->path.ptr, e->refusal);
	else if (!stat_directory(e->path, &directory))
		(void)snprintf(c->reason, sizeof(c->reason), "the directory of %.*s does not exist",
		    len, e->path.ptr);
	else if (c->options.is_ext_path && s->data_dir != NULL &&
	    stat(s->data_dir, &journal) == 0 && journal.st_dev == directory.st_dev)
		(void)snprintf(c->reason, sizeof(c->reason),
		    "%.*s could fill the file system of --data-dir; use --flash if that has room",
		    len, e->path.ptr);
	else
		return true;
	return false;
}

static enum flash_verdict
choose(const struct settings *s, struct choice *c)
{
	struct flash_options *chosen = &c->options;
	struct flash_option o;
	const enum flash_verdict verdict = flash_option_of(s, &o, c->reason);

	chosen->is_ext_path = o.is_ext_path;
	if (verdict != FLASH_WANTED)
		return verdict;
	chosen->value_min = o.value_min;
	chosen->item_min = o.item_min;
	for (const struct flash_entry *e = o.files; e < o.files + o.count; e++) {
		if (accepts_file(s, e, c))
			chosen->files[chosen->file_count++] = (struct flash_path){e->path, e->size};
		else if (!o.is_ext_path)
			return FLASH_REFUSED;
		else if (c->logs && o.count > 1)
			log_warn("one ext_path is ignored: %s", c->reason);
	}
	if (c->logs && o.has_more)
		log_warn("ext_path is ignored after the first %u files", FLASH_FILES_MAX);
	return chosen->file_count > 0 ? FLASH_WANTED : FLASH_REFUSED;
}

bool
uses_flash(const struct settings *s)
{
	return choose(s, &(struct choice){0}) == FLASH_WANTED;
}

int
check_flash(struct process *p)
{
	struct choice c = {.logs = true};

	return choose(&p->settings, &c) == FLASH_REFUSED ? refuse(&p->settings, &c, c.reason) : 0;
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
	struct choice c = {.logs = true,
	    .options = {.item_max = s->item_size_max,
		.write_rate = s->flash_write_rate,
		.memory_limit = s->memory_limit,
		.workers = s->threads,
		.timeout_ms = s->peer_timeout / 2,
		.syncs = s->data_dir != NULL,
		.is_eager = is_eager()}};
	const enum flash_verdict verdict = choose(s, &c);
	char error[FLASH_ERROR_MAX];

	if (verdict != FLASH_WANTED)
		return verdict == FLASH_REFUSED ? refuse(s, &c, c.reason) : 0;
	if ((p->flash = flash_open(&c.options, error)) == NULL)
		return refuse(s, &c, error);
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
