# shellcheck shell=bash
# script/lib.sh: what script/server and script/test share. Read with the tree's root as working directory.

# is_configured: whether somebody has run ./configure in the tree itself.
is_configured() {
	[ -e config.status ]
}

# make_all: makes everything in the working directory, on all cores.
make_all() {
	make -s -j"$(nproc)" all
}

# source_of_builds: prints the sources that directories below build/ are configured for. For a tree that is configured
# itself configure refuses any other directory, since make would take its objects for up to date: such builds have a copy
# of the sources, as a release has them.
source_of_builds() {
	if is_configured; then
		make -s distdir distdir=build/source >&2 || return
		echo "$PWD/build/source"
	else
		echo "$PWD"
	fi
}

# configure_tree DIRECTORY [configure's arguments...]: configures DIRECTORY, unless it already has these arguments.
configure_tree() {
	local directory=$1 root
	shift

	mkdir -p "$directory"
	(
		flock 9
		if [ ! -x configure ] || [ configure.ac -nt configure ] || [ ! -e Makefile.in ] ||
			[ -n "$(find . -path './build*' -prune -o \( -name Makefile.am -o -name Makefile.inc \) -newer Makefile.in -print)" ]; then
			autoreconf -fi || exit
		fi
		source_of_builds >build/.source
	) 9>build/.lock || return
	root=$(cat build/.source)
	(
		flock 9
		cd "$directory" || exit
		# Objects with other flags, or of other sources: the tree was moved, or has been configured itself.
		if [ ! -e Makefile ] || [ "$(cat .arguments 2>/dev/null)" != "$*" ] ||
			! [ "$(sed -n 's/^abs_top_srcdir = //p' Makefile)" -ef "$root" ]; then
			find . -mindepth 1 ! -name .lock -delete || exit
			"$root/configure" --quiet "$@" && printf '%s\n' "$*" >.arguments || exit
		fi
	) 9>"$directory/.lock"
}

# build_tree DIRECTORY [configure's arguments...]: configures DIRECTORY, and makes everything in it.
build_tree() {
	configure_tree "$@" && (flock 9 && cd "$1" && make_all) 9>"$1/.lock"
}

# configure_release: configures build/release, which script/server runs. It has the default optimization, and
# symbols but no debug information.
configure_release() {
	configure_tree build/release --enable-quick-build CFLAGS=-O2
}

# make_release [make's arguments...]: runs make in build/release. The other builds look for warnings.
make_release() {
	flock build/release/.lock make -sC build/release -j"$(nproc)" RC_WARN_CFLAGS= "$@"
}

# unpack_tarball DIRECTORY: unpacks the result of make dist into a new DIRECTORY. In a clone, fails if
# the tarball lacks a file that git tracks.
unpack_tarball() {
	local tracked file status=0

	rm -f build/dist/*.tar.xz
	configure_tree build/dist --disable-dependency-tracking && XZ_OPT=${XZ_OPT:--0} make -sC build/dist dist-xz || return
	mkdir -p "$1" && tar -xf build/dist/*.tar.xz -C "$1" --strip-components=1 || return
	[ -e .git ] || return 0
	tracked=$(git ls-files -- ':!.git*') || return
	while read -r file; do
		if [ -e "$file" ] && [ ! -e "$1/$file" ]; then
			echo "$file: error: not in the tarball; list it in a Makefile.inc" >&2
			status=1
		fi
	done <<<"$tracked"
	return $status
}
