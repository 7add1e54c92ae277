/* server/main/stray.h: decides about the arguments that are neither an option nor its value.
 *
 * memcached ignores them, and command lines rely on that. redis-server reads such an argument as its
 * file, which may have a password. So an argument is ignored only if that cannot leave the server
 * without a login that was asked for. The main thread only. */
#ifndef SERVER_MAIN_STRAY_H
#define SERVER_MAIN_STRAY_H

#include "server/settings/settings.h"

/* Returns true, after a warning for each of the COUNT WORDS, if all can be ignored. Otherwise prints
 * why not, and the right spelling. S has the options of the command line. */
bool stray_ignore(const struct settings *s, char *const *words, int count);

#endif
