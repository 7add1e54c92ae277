# shellcheck shell=bash
# script/lib.sh: what script/server and script/test share. Read with the tree's root as working directory.

# is_configured: whether somebody has run ./configure in the tree itself.
is_configured() {
	[ -e config.status ]
}

# make_all: makes everything in the working directory, on all cores.
make_all() {
	make -s -j"$(getconf _NPROCESSORS_ONLN)" all
}

# build_in_place: the same in a tree that is configured itself.
build_in_place() {
	(flock 9 && make_all) 9>build/.lock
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

# build_tree DIRECTORY [configure's arguments...]: configures DIRECTORY where that has not happened yet with
# these arguments, and makes everything in it.
build_tree() {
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
		# Objects of other sources, where the tree was moved or has been configured itself since then.
		if [ -e Makefile ] && ! [ "$(sed -n 's/^abs_top_srcdir = //p' Makefile)" -ef "$root" ]; then
			find . -mindepth 1 ! -name .lock -delete || exit
		fi
		if [ ! -e Makefile ] || [ "$(cat .arguments 2>/dev/null)" != "$*" ]; then
			"$root/configure" --quiet "$@" && printf '%s\n' "$*" >.arguments || exit
		fi
		make_all
	) 9>"$directory/.lock"
}
