/* t/lib/rounds.h: how long a seeded search runs.
 *
 * The plain build runs every round and finds the faults of logic. A sanitizer is several times
 * slower, and needs only enough rounds to reach the code. script/test runs a program that uses
 * UNLESS_SANITIZED in both builds (t/Makefile.inc). */
#ifndef T_LIB_ROUNDS_H
#define T_LIB_ROUNDS_H

#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define UNLESS_SANITIZED(full, reduced) (reduced)
#else
#define UNLESS_SANITIZED(full, reduced) (full)
#endif

#endif
