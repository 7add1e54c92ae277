/* server/main/ignored.h: warnings about options that do not do what the operator will expect. */
#ifndef SERVER_MAIN_IGNORED_H
#define SERVER_MAIN_IGNORED_H

#include "server/settings/settings.h"

/* Writes to standard error, since the log is not open yet. */
void ignored_warn(const struct settings *s);

#endif
