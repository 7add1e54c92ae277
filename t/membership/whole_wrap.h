/* t/membership/whole_wrap.h: defines a function that the linker's --wrap puts in place of NAME.
 * NAME must be listed in WHOLE_WRAPPED (Makefile.inc). Calls from NAME's own file are not replaced. */
#ifndef T_MEMBERSHIP_WHOLE_WRAP_H
#define T_MEMBERSHIP_WHOLE_WRAP_H

#define WRAP(type, name, parameters)                                                               \
	type __real_##name parameters;                                                             \
	type __wrap_##name parameters;                                                             \
	type __wrap_##name parameters

#endif
