/* base/banned.h: the compiler reads this before every source file (-include in Makefile.am). It brings the
 * configuration and makes the use of these functions an error, since others do the same without their dangers:
 *
 *	strcpy strcat sprintf vsprintf gets    snprintf, memcpy, struct slice
 *	strtok atoi atol atoll                 base/number.h
 */
#ifndef BASE_BANNED_H
#define BASE_BANNED_H

#include "config.h"

/* These headers declare the functions, so they come before the ban. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#ifdef HAVE_LUA
#include <luajit-2.1/luaconf.h> /* one of its macros names sprintf */
#endif

#pragma GCC poison strcpy strcat sprintf vsprintf gets strtok atoi atol atoll

#endif
