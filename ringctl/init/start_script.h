/* ringctl/init/start_script.h: the bytes of start.sh, which Makefile.inc turns into C. */
#ifndef RINGCTL_INIT_START_SCRIPT_H
#define RINGCTL_INIT_START_SCRIPT_H

#include <stddef.h>

extern const char start_script[];
extern const size_t start_script_len;

#endif
