/* server/settings/flash_option.h: what --flash or -o ext_path asks for. */
#ifndef SERVER_SETTINGS_FLASH_OPTION_H
#define SERVER_SETTINGS_FLASH_OPTION_H

#include <limits.h>

#include "server/settings/settings.h"

struct flash_option {
	char path[PATH_MAX];
	uint64_t size;
	uint32_t value_min;
	bool is_ext_path; /* a refusal must not prevent the start */
};

enum flash_verdict { FLASH_NOT_WANTED, FLASH_WANTED, FLASH_REFUSED };

/* S is complete, with its eviction policy. With FLASH_REFUSED, only IS_EXT_PATH is set, and REASON,
 * which has SETTINGS_ERROR_MAX bytes. */
enum flash_verdict flash_option_of(const struct settings *s, struct flash_option *o, char *reason);

/* For settings_check. */
bool flash_option_check(const struct settings *s, char *error);

#endif
