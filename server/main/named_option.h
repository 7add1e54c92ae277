/* server/main/named_option.h: options by their long name, as the configuration file and the
 * environment give them.
 *
 * Every row of the settings table has such a name, including the extended options of -o. Case does
 * not matter, and '_' equals '-'. A flag takes yes or no; "no-NAME" also turns it off. ERROR has
 * SETTINGS_ERROR_MAX bytes. */
#ifndef SERVER_MAIN_NAMED_OPTION_H
#define SERVER_MAIN_NAMED_OPTION_H

#include "base/closest.h"
#include "server/settings/settings.h"

/* Returns the setting with this name, or SETTING_COUNT. */
enum setting_id named_option_find(const char *name);

/* Writes that there is no option NAME, with the closest valid name. Returns false. */
bool named_option_unknown(const char *name, char *error);

/* Sets the option NAME in S. VALUE is NULL if there is none, and may be changed. */
bool named_option_set(struct settings *s, const char *name, char *value, char *error);

#endif
