AC_PREREQ([2.71])
AC_INIT([ringcache], [0.6.0])
AC_CONFIG_SRCDIR([slab/store.h])
AC_CONFIG_AUX_DIR([build-aux])
AC_CONFIG_HEADERS([config.h])
AM_INIT_AUTOMAKE([1.16 foreign subdir-objects dist-xz no-dist-gzip -Wall -Wno-override -Wno-portability])
AM_SILENT_RULES([yes])

AC_ARG_ENABLE([quick-build],
	[AS_HELP_STRING([--enable-quick-build],
		[compile faster, with precompiled headers and the compiler's own dependency tracking])])
AM_CONDITIONAL([QUICK_BUILD], [test "x$enable_quick_build" = xyes])
AM_COND_IF([QUICK_BUILD], [enable_dependency_tracking=no])

AS_IF([test -z "$CC$host_alias"], [CC=$($SHELL "$srcdir/script/compiler")])
AC_PROG_CC
AC_USE_SYSTEM_EXTENSIONS
AC_PREPROC_IFELSE([AC_LANG_SOURCE([[
#if defined(__clang__) ? __clang_major__ < 22 : __GNUC__ < 16
#error too old
#endif
]])], [], [AC_MSG_ERROR([$CC is too old. Ringcache is written in C23, and requires GCC 16 or Clang 22, or a later release. Run script/bootstrap build, or set CC.])])
AM_PROG_AR
AC_PROG_RANLIB
AC_PROG_SED
ARFLAGS=cr
AC_SUBST([ARFLAGS])
# The distribution's own interpreter before any other: only it finds the distribution's modules.
AC_PATH_PROG([PYTHON3], [python3], [false], [/usr/bin$PATH_SEPARATOR$PATH])
PKG_PROG_PKG_CONFIG

# Warnings that the compiler at hand knows; -Werror only on request, so that a newer compiler's
# new warning never breaks a packager's build.
AC_DEFUN([RC_TRY_CFLAG], [
	AS_VAR_PUSHDEF([cache], [rc_cv_cflag_$1])
	AC_CACHE_CHECK([whether $CC takes $1], [cache], [
		rc_save_CFLAGS=$CFLAGS
		CFLAGS="$CFLAGS -Werror $1"
		AC_COMPILE_IFELSE([AC_LANG_PROGRAM([], [])],
			[AS_VAR_SET([cache], [yes])], [AS_VAR_SET([cache], [no])])
		CFLAGS=$rc_save_CFLAGS
	])
	AS_VAR_IF([cache], [yes], [$2="$$2 $1"])
	AS_VAR_POPDEF([cache])
])
m4_foreach_w([flag], [-Wall -Wextra -Wpedantic -Wshadow -Wconversion -Wsign-conversion
	-Wcast-align -Wstrict-prototypes -Wmissing-prototypes -Wold-style-definition -Wundef -Wvla
	-Wformat=2 -Wnull-dereference -Wpointer-arith -Wwrite-strings -Wimplicit-fallthrough
	-Wduplicated-cond -Wlogical-op -Wthread-safety], [RC_TRY_CFLAG(flag, [RC_WARN_CFLAGS])])

# A command's flags come from two enumerations, and some enumerations continue others.
RC_TRY_CFLAG([-Wenum-enum-conversion], [rc_enum_warning])
AS_IF([test -n "$rc_enum_warning"], [RC_WARN_CFLAGS="$RC_WARN_CFLAGS -Wno-enum-enum-conversion"])

# On x86, GCC clears all but the smallest structures with "rep stos", which is slow to start. With
# this flag it uses vector stores, and memset for large ones.
RC_TRY_CFLAG([-mstringop-strategy=libcall], [RC_TUNE_CFLAGS])
AC_SUBST([RC_TUNE_CFLAGS])

AC_ARG_ENABLE([werror],
	[AS_HELP_STRING([--enable-werror], [turn compiler warnings into errors])])
AS_IF([test "x$enable_werror" = xyes], [RC_WARN_CFLAGS="$RC_WARN_CFLAGS -Werror"])
AC_SUBST([RC_WARN_CFLAGS])

AC_ARG_ENABLE([sanitize],
	[AS_HELP_STRING([--enable-sanitize=LIST],
		[build with sanitizers: "address,undefined" or "thread"])])
AS_CASE([$enable_sanitize],
	[yes], [AC_MSG_ERROR([--enable-sanitize needs a list, e.g. --enable-sanitize=address,undefined])],
	[''|no], [],
	[RC_SAN_CFLAGS="-fsanitize=$enable_sanitize -fno-sanitize-recover=all -fno-omit-frame-pointer"
	 RC_SAN_LDFLAGS="-fsanitize=$enable_sanitize"])
AC_SUBST([RC_SAN_CFLAGS])
AC_SUBST([RC_SAN_LDFLAGS])

AC_ARG_ENABLE([debug-commands],
	[AS_HELP_STRING([--enable-debug-commands],
		[build in the debugtime, debugspin and debugcompress commands (for tests)])])
AS_IF([test "x$enable_debug_commands" = xyes],
	[AC_DEFINE([DEBUG_COMMANDS], [1], [Define to build in the commands for tests.])])

AC_ARG_ENABLE([lock-checks],
	[AS_HELP_STRING([--enable-lock-checks],
		[assert the rank of every lock taken (slower; for tests)])])
AS_IF([test "x$enable_lock_checks" = xyes],
	[AC_DEFINE([LOCK_CHECKS], [1], [Define to assert the lock order at each take.])])

AC_ARG_ENABLE([fuzzers],
	[AS_HELP_STRING([--enable-fuzzers], [build the libFuzzer targets (needs CC=clang-22)])])
AM_CONDITIONAL([FUZZERS], [test "x$enable_fuzzers" = xyes])
AS_IF([test "x$enable_fuzzers" = xyes], [RC_SAN_CFLAGS="$RC_SAN_CFLAGS -fsanitize=fuzzer-no-link"])

# Ringcache needs Linux and glibc 2.34. musl lacks both of these, and its sched_setscheduler always
# fails, so the keeper would not get the real-time priority that prevents false failovers.
AC_CHECK_HEADER([sys/queue.h], [], [rc_libc_lacks="$rc_libc_lacks sys/queue.h"])
AC_CHECK_DECL([close_range], [], [rc_libc_lacks="$rc_libc_lacks close_range"], [[#include <unistd.h>]])
AS_IF([test "x$rc_libc_lacks" != x],
	[AC_MSG_ERROR([the C library lacks:$rc_libc_lacks. Ringcache requires glibc 2.34 or later; musl (Alpine) is not supported. Build on a glibc system, or use the Containerfile.])])

PKG_CHECK_MODULES([LIBCRYPTO], [libssl >= 3.0 libcrypto >= 3.0])
PKG_CHECK_MODULES([LIBEVENT], [libevent_core >= 2.1])
PKG_CHECK_MODULES([LIBEVENT_EXTRA], [libevent_extra >= 2.1 libevent_openssl >= 2.1])
PKG_CHECK_MODULES([HIREDIS], [hiredis >= 0.14])
PKG_CHECK_MODULES([JANSSON], [jansson >= 2.13])
PKG_CHECK_MODULES([LZF], [liblzf >= 3.6])
PKG_CHECK_MODULES([XXHASH], [libxxhash >= 0.8])
AC_CHECK_HEADER([xxh_x86dispatch.h],
	[AC_CHECK_LIB([xxhash], [XXH3_64bits_withSeed_dispatch],
		[AC_DEFINE([HAVE_XXH3_DISPATCH], [1], [libxxhash can choose vector instructions at run time.])],
		[], [$XXHASH_LIBS])])
PKG_CHECK_MODULES([URCU], [liburcu-qsbr >= 0.13])
PKG_CHECK_MODULES([ZSTD], [libzstd >= 1.4])
PKG_CHECK_MODULES([CMOCKA], [cmocka >= 1.1.5], [have_cmocka=yes], [have_cmocka=no])
AM_CONDITIONAL([HAVE_CMOCKA], [test "x$have_cmocka" = xyes])
PKG_CHECK_MODULES([CRITERION], [criterion >= 2.4], [have_criterion=yes],
	[have_criterion=no
	 AC_MSG_NOTICE([criterion is missing: tests that use it will not be built (Debian: libcriterion-dev)])])
AM_CONDITIONAL([HAVE_CRITERION], [test "x$have_criterion" = xyes])
PKG_CHECK_MODULES([LIBMEMCACHED], [libmemcached], [have_libmemcached=yes], [have_libmemcached=no])
AM_CONDITIONAL([HAVE_LIBMEMCACHED], [test "x$have_libmemcached" = xyes])

PKG_CHECK_MODULES([LIBURING], [liburing >= 2.3],
	[have_liburing=yes
	 AC_DEFINE([HAVE_LIBURING], [1], [Define where liburing is there.])],
	[have_liburing=no
	 AC_MSG_NOTICE([liburing is missing: building without io_uring support (Debian: liburing-dev)])])
AM_CONDITIONAL([HAVE_LIBURING], [test "x$have_liburing" = xyes])

# The pkg-config file of lua-cjson would link PUC Lua too.
AC_ARG_WITH([lua],
	[AS_HELP_STRING([--without-lua], [build without Lua scripts (default: use LuaJIT if it is installed)])])
have_lua=no
AS_IF([test "x$with_lua" != xno],
	[PKG_CHECK_MODULES([LUAJIT], [luajit >= 2.1.0],
		[AC_CHECK_LIB([lua5.1-cjson], [luaopen_cjson], [have_lua=yes], [], [$LUAJIT_LIBS])], [:])])
AS_IF([test "x$have_lua" = xyes],
	[LUA_CFLAGS="-idirafter $($PKG_CONFIG --variable=includedir luajit)/.."
	 LUA_LIBS="-llua5.1-cjson $LUAJIT_LIBS"
	 AC_DEFINE([HAVE_LUA], [1], [Define to run Lua scripts.])],
	[test "x$with_lua" = xyes],
	[AC_MSG_ERROR([--with-lua requires LuaJIT and lua-cjson (Debian: libluajit-5.1-dev lua-cjson-dev)])],
	[AC_MSG_NOTICE([building without Lua scripts (Debian: libluajit-5.1-dev lua-cjson-dev)])])
AC_SUBST([LUA_CFLAGS])
AC_SUBST([LUA_LIBS])
AM_CONDITIONAL([HAVE_LUA], [test "x$have_lua" = xyes])

# Header only: probes for bpftrace, perf, SystemTap and gdb.
AC_CHECK_HEADERS([sys/sdt.h], [],
	[AC_MSG_NOTICE([sys/sdt.h is missing: building without static probes (Debian: systemtap-sdt-dev)])])

AC_ARG_ENABLE([sasl],
	[AS_HELP_STRING([--disable-sasl], [limit -S to password files (default: use libsasl2 if it is installed)])])
have_sasl=no
AS_IF([test "x$enable_sasl" != xno], [PKG_CHECK_MODULES([SASL], [libsasl2], [have_sasl=yes], [:])])
AS_IF([test "x$have_sasl" = xyes],
	[AC_DEFINE([HAVE_SASL], [1], [Define to ask libsasl2 for passwords.])],
	[test "x$enable_sasl" = xyes],
	[AC_MSG_ERROR([--enable-sasl requires libsasl2 (Debian: libsasl2-dev)])],
	[AC_MSG_NOTICE([building without the users of saslpasswd2 (Debian: libsasl2-dev)])])

AC_ARG_WITH([systemdsystemunitdir],
	[AS_HELP_STRING([--with-systemdsystemunitdir@<:@=DIR@:>@],
		[install the systemd unit into DIR (default: ask pkg-config)])],
	[], [with_systemdsystemunitdir=no])
AS_IF([test "x$with_systemdsystemunitdir" = xyes],
	[PKG_CHECK_VAR([systemdsystemunitdir], [systemd], [systemdsystemunitdir], [],
		[AC_MSG_ERROR([systemd's pkg-config file is missing; specify the directory])])],
	[test "x$with_systemdsystemunitdir" != xno],
	[systemdsystemunitdir=$with_systemdsystemunitdir])
AC_SUBST([systemdsystemunitdir])
AM_CONDITIONAL([SYSTEMD], [test "x$systemdsystemunitdir" != x])
AC_ARG_WITH([sysusersdir],
	[AS_HELP_STRING([--with-sysusersdir=DIR],
		[install the sysusers.d file for the unit into DIR (default: PREFIX/lib/sysusers.d)])],
	[sysusersdir=$withval], [sysusersdir='${prefix}/lib/sysusers.d'])
AC_SUBST([sysusersdir])

# Comes last, because only make can expand this value of LIBS (t/lib/Makefile.inc).
AC_ARG_ENABLE([coverage],
	[AS_HELP_STRING([--enable-coverage], [count executed lines and branches (for script/test coverage)])])
AM_CONDITIONAL([COVERAGE], [test "x$enable_coverage" = xyes])
AM_COND_IF([COVERAGE], [LIBS="$LIBS \$(COVERAGE_LIBS)"])

AC_CONFIG_FILES([Makefile])
AC_OUTPUT
