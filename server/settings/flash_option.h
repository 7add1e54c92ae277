/* server/settings/flash_option.h: what --flash or -o ext_path asks for. */
#ifndef SERVER_SETTINGS_FLASH_OPTION_H
#define SERVER_SETTINGS_FLASH_OPTION_H

#include "server/settings/settings.h"
#include "slab/flash/stubs.h"

struct flash_entry {
	struct slice path; /* in the settings */
	uint64_t size;
	const char *refusal; /* NULL if PATH and SIZE are valid */
};

struct flash_option {
	struct flash_entry files[FLASH_FILES_MAX];
	unsigned count;
	bool has_more;                /* files beyond those */
	uint32_t value_min, item_min; /* as in struct store_flash */
	bool is_ext_path;             /* a refusal must not prevent the start */
};

enum flash_verdict { FLASH_NOT_WANTED, FLASH_WANTED, FLASH_REFUSED };

/* S is complete, with its eviction policy. With FLASH_REFUSED, only IS_EXT_PATH is set, and REASON,
 * which has SETTINGS_ERROR_MAX bytes. Only ext_path can be wanted although a file has a refusal. */
enum flash_verdict flash_option_of(const struct settings *s, struct flash_option *o, char *reason);

/* Takes the first FILE:SIZE from LIST, a value of --flash or ext_path. A path of --flash may contain
 * commas. */
struct slice flash_list_next(struct slice *list, bool is_ext_path);

/* Replaces *LIST with one whose relative paths begin in the directory of the file BASE. False if
 * memory is out. */
bool flash_list_resolve(char **list, bool is_ext_path, const char *base);

/* For settings_check. */
bool flash_option_check(const struct settings *s, char *error);

#endif
