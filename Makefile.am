# One non-recursive build for the whole tree. Each directory lists its files in its Makefile.inc,
# with paths from the top. A source directory is a layer and a static library; a test links only the
# layers that it may use, so that an upward call fails to link.
#
# To add a module, add a line to its directory's _SOURCES. To add a test, see t/Makefile.inc.
# Lists stay sorted.

ACLOCAL_AMFLAGS =
AM_CPPFLAGS = -I$(top_srcdir) -I$(top_builddir) --embed-dir=$(top_builddir) -include $(top_srcdir)/base/banned.h \
	$(JANSSON_CFLAGS) $(LIBCRYPTO_CFLAGS) $(LIBEVENT_CFLAGS) $(LIBURING_CFLAGS) $(LUA_CFLAGS) $(LZF_CFLAGS) $(SASL_CFLAGS) $(URCU_CFLAGS) $(XXHASH_CFLAGS) $(ZSTD_CFLAGS)
# With fused multiply-adds, as on arm64, geo replies would differ from those of Redis and of x86 nodes.
AM_CFLAGS = -std=gnu23 -ffp-contract=off -pthread $(RC_TUNE_CFLAGS) $(RC_WARN_CFLAGS) $(RC_SAN_CFLAGS)
AM_LDFLAGS = -pthread $(RC_SAN_LDFLAGS)

EXTRA_DIST =
noinst_LIBRARIES =
bin_PROGRAMS =
noinst_PROGRAMS =
check_PROGRAMS =
CLEANFILES =

# What a program of each layer links.
LIBS_BASE = base/libbase.a
LIBS_SLAB = slab/libslab.a $(LIBS_BASE) $(URCU_LIBS) $(XXHASH_LIBS) $(ZSTD_LIBS) -lm
LIBS_ITEMS = items/libitems.a $(LIBS_SLAB)
LIBS_PROTO = proto/libproto.a $(LIBS_BASE) $(LZF_LIBS)
LIBS_CLUSTER = cluster/libcluster.a $(LIBS_BASE) $(LIBCRYPTO_LIBS) $(XXHASH_LIBS)
LIBS_AGREEMENT = cluster/agreement/libagreement.a $(LIBS_CLUSTER)
LIBS_AUTH = auth/libauth.a $(LIBS_BASE) $(LIBCRYPTO_LIBS)
LIBS_NET = net/libnet.a $(LIBS_CLUSTER)
LIBS_IMPORT = ringctl/parsers/libparsers.a $(LIBS_PROTO) $(JANSSON_LIBS) $(LIBCRYPTO_LIBS)
LIBS_AOF = ringctl/aof/libparsers.a ringctl/replay/libtranslate.a $(LIBS_PROTO) $(XXHASH_LIBS)
# The rooms of the server, from the top down: each calls those behind it only.
LIBS_JOURNAL = server/journal/libjournal.a cluster/libcluster.a $(LIBS_ITEMS)
LIBS_SETTINGS = server/settings/libsettings.a server/journal/libjournal.a \
	net/libnet.a auth/libauth.a cluster/agreement/libagreement.a \
	cluster/libcluster.a items/libitems.a slab/libslab.a proto/libproto.a $(LIBS_BASE) \
	$(LIBCRYPTO_LIBS) $(LIBEVENT_LIBS) $(LIBURING_LIBS) $(LUA_LIBS) $(LZF_LIBS) $(SASL_LIBS) $(URCU_LIBS) $(XXHASH_LIBS) $(ZSTD_LIBS) -lm
LIBS_CORE = server/core/libcore.a server/tls/libtls.a $(LIBS_SETTINGS)
LIBS_IO = server/io/libio.a $(LIBS_CORE)
LIBS_KEEPER = server/keeper/libkeeper.a $(LIBEVENT_EXTRA_LIBS) $(JANSSON_LIBS) $(LIBS_IO)
LIBS_PUSH = server/push/libpush.a $(LIBS_KEEPER)
LIBS_FLASH = server/flash/libflash.a $(LIBS_PUSH)
LIBS_STATS = server/stats/libstats.a $(LIBS_FLASH)
LIBS_COMMAND = server/command/libcommand.a $(LIBS_STATS)
LIBS_EXEC = server/exec/libexec.a $(LIBS_COMMAND)
LIBS_LINK = server/link/liblink.a $(LIBS_EXEC)
LIBS_POOLS = server/pools/libpools.a $(LIBS_LINK)
LIBS_USERS = server/users/libusers.a $(LIBS_POOLS)
LIBS_WARM = server/warm/libwarm.a $(LIBS_USERS)
LIBS_REPLICATE = server/replicate/libreplicate.a $(LIBS_WARM)
LIBS_GRANT = server/grant/libgrant.a $(LIBS_REPLICATE)
LIBS_NEAR = server/near/libnear.a $(LIBS_GRANT)
LIBS_FORWARD = server/forward/libforward.a $(LIBS_NEAR)
LIBS_TXN = server/txn/libtxn.a $(LIBS_FORWARD)
LIBS_REGION = server/region/libregion.a $(LIBS_TXN)
LIBS_FANOUT = server/fanout/libfanout.a $(LIBS_REGION)
LIBS_RESP = server/resp/libresp.a $(LIBS_FANOUT)
LIBS_MEMBERSHIP = server/membership/libmembership.a $(LIBS_RESP)
LIBS_HTTP = server/http/libhttp.a $(LIBS_MEMBERSHIP)
LIBS_SERVER = server/main/libmain.a $(LIBS_HTTP)

include base/Makefile.inc
include slab/Makefile.inc
include items/Makefile.inc
include proto/Makefile.inc
include proto/resp/Makefile.inc
include cluster/Makefile.inc
include cluster/agreement/Makefile.inc
include auth/Makefile.inc
include net/Makefile.inc
include server/journal/Makefile.inc
include server/settings/Makefile.inc
include server/tls/Makefile.inc
include server/core/Makefile.inc
include server/io/Makefile.inc
include server/keeper/Makefile.inc
include server/push/Makefile.inc
include server/flash/Makefile.inc
include server/stats/Makefile.inc
include server/command/Makefile.inc
include server/exec/Makefile.inc
include server/link/Makefile.inc
include server/pools/Makefile.inc
include server/users/Makefile.inc
include server/warm/Makefile.inc
include server/replicate/Makefile.inc
include server/grant/Makefile.inc
include server/near/Makefile.inc
include server/forward/Makefile.inc
include server/txn/Makefile.inc
include server/region/Makefile.inc
include server/region/log/Makefile.inc
include server/region/stream/Makefile.inc
include server/region/follow/Makefile.inc
include server/region/values/Makefile.inc
include server/fanout/Makefile.inc
include server/resp/Makefile.inc
include server/resp/bits/Makefile.inc
include server/resp/hll/Makefile.inc
include server/resp/sidecar/Makefile.inc
include server/resp/types/stream/Makefile.inc
include server/membership/Makefile.inc
include server/membership/sidecar/Makefile.inc
include server/http/Makefile.inc
include server/main/Makefile.inc
include ringctl/Makefile.inc
include ringctl/commands/Makefile.inc
include ringctl/init/Makefile.inc
include ringctl/parsers/Makefile.inc
include ringctl/upstream/Makefile.inc
include ringctl/backup/Makefile.inc
include ringctl/replay/Makefile.inc
include ringctl/aof/Makefile.inc
include ringctl/import/Makefile.inc
include ringctl/restore/Makefile.inc
include ringctl/follow/Makefile.inc
include ringctl/export/Makefile.inc
include ringctl/verify/Makefile.inc
include bench/Makefile.inc
include doc/Makefile.inc
include contrib/Makefile.inc
include t/Makefile.inc

# Rewrites the C code as t/house/format.py wants it.
format:
	cd $(srcdir) && find ./*/ \( -name tbl -o -name 'build*' \) -prune -o -name '*.[ch]' \
		-exec clang-format-14 -i {} +
.PHONY: format

# With the dash, make reads the file instead of Automake.
if QUICK_BUILD
-include $(srcdir)/script/quick_build.mk
endif

AM_DISTCHECK_CONFIGURE_FLAGS = --enable-werror --enable-debug-commands --enable-lock-checks \
	--with-systemdsystemunitdir='$$dc_install_base/lib/systemd/system' \
	--with-sysusersdir='$$dc_install_base/lib/sysusers.d'

EXTRA_DIST += \
	.ci/run \
	.clang-format \
	.clang-tidy \
	.containerignore \
	.dockerignore \
	.eslintrc.json \
	.flake8 \
	.github/workflows/release.yml \
	.github/workflows/test.yml \
	CONTRIBUTING.md \
	Containerfile \
	SECURITY.md \
	debian/changelog \
	debian/control \
	debian/copyright \
	debian/ringcached.default \
	debian/ringcached.postinst \
	debian/ringcached.postrm \
	debian/ringcached.ringcached-backup.default \
	debian/rules \
	debian/source/format \
	script/bootstrap \
	script/compiler \
	script/compile_commands \
	script/compile_units.py \
	script/coverage.sh \
	script/lib.sh \
	script/long.sh \
	script/quick_build.mk \
	script/release \
	script/release.d/build_package \
	script/release.d/components.py \
	script/release.d/with_podman \
	script/rotation.py \
	script/run_tests.py \
	script/server \
	script/smoke.sh \
	script/test \
	bench/.clang-tidy \
	t/.clang-tidy
