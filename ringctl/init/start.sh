#!/bin/sh
# Starts the Ringcache node whose files "ringctl init" has written to this directory.
#
#   start                If you are root and systemd has ringcached.service, installs the files and
#                        starts the service. Otherwise, or if nodes share the machine, like --here.
#   start --here         Runs the node in the background, with its data and log in this directory.
#   start --foreground   The same, in the foreground.
#   start --stop         Stops the node, and disables its service.
#   start --renew        Puts new certificates into effect, without a restart.
#   start --peers=LIST   Sets the members with which the node starts if it loses its state.
#
# Each command can be repeated. $RINGCACHED is the server's path, if that is not in $PATH.
set -eu
umask 077

name='' cluster='' shares_machine=''
certificates='node.pem backup.pem'
files="$certificates secret users nodes-ca.pem clients-ca.pem ringctl.conf"
service_data=/var/lib/ringcached

say() {
	echo "$name: $*"
}

fail() {
	say "$@" >&2
	exit 1
}

is_root() {
	[ "$(id -u)" -eq 0 ]
}

# is_ours DIRECTORY: whether it belongs to this node of this cluster.
is_ours() {
	grep -Fqsx "$name $cluster" "$1/node.id"
}

require_unused() {
	[ ! -e "$1" ] || is_ours "$1" || [ -z "$(find "$1/" -mindepth 1 -maxdepth 1 ! -name lost+found)" ] ||
		fail "$1 has the files of another server, so nothing was changed. Stop that server, and move its files away${2:-}"
}

claim() {
	mkdir -p "$1"
	is_ours "$1" || (umask 022 && set -C && echo "$name $cluster" >"$1/node.id")
}

# ---------------------------------------------------------------- as a service

# Sets $config to the unit's configuration file, and $installed to the place for the other files.
find_service() {
	config=$(systemctl show --property=ExecStart ringcached 2>/dev/null |
		sed -n 's/.* --config=\([^ ]*\).*/\1/p')
	installed=${config%/*}/ringcache
}

is_installed() {
	[ -n "$config" ] && is_ours "$installed"
}

is_configured() {
	grep -qs "^[^#]*$installed/" "$config" && is_installed
}

has_package_defaults() {
	! grep -Eqsvx '[[:space:]]*(#.*)?|memory-limit 64|listen 127.0.0.1|memory-file /dev/shm/ringcached.items|state-dir /var/lib/ringcached' "$config"
}

# Whether the service has options outside $config, which would override the node's.
has_other_options() {
	grep -Eqs '^[[:space:]]*(OPTIONS[[:space:]]*=.*[-\\]|RINGCACHE_OPT_)' /etc/default/ringcached ||
		systemctl show --property=Environment,ExecStart ringcached |
		sed 's/ --config=[^ ]*//; s/ ; start_time=.*//' | grep -Eq 'RINGCACHE_OPT_|OPTIONS=-| -'
}

# Prints ringcached.conf with the service's paths. The user may have edited it.
service_configuration() {
	before="([[:space:]=\"'])" after="([[:space:]/\"']|\$)"
	sed -E "s,$before\./data$after,\1$service_data\2,g; s,$before\./,\1$installed/,g" ringcached.conf
}

connect_backups() {
	backup=/etc/default/ringcached-backup line=RINGCTL_CONFIG=$installed/ringctl.conf
	if ! grep -qs '^RINGCTL_' $backup; then
		[ ! -d /etc/default ] || printf '\n%s\n' "$line" >>$backup
	elif ! grep -Fqx "$line" $backup; then
		say "warning: $backup has another connection. To back up this cluster, replace it with $line" >&2
	fi
}

install_file() {
	install -m 600 -o ringcached -g ringcached "$1" "$installed/$1.new"
	mv "$installed/$1.new" "$installed/$1"
}

# The configuration comes last, so that an interrupted installation is repeated.
install_service() {
	beside="; or run this node beside it with: $PWD/start --here"
	has_package_defaults ||
		fail "$config configures another server, so nothing was changed. Stop that server, and move the file away$beside"
	! has_other_options ||
		fail "/etc/default/ringcached or the unit has the options of another server, so nothing was changed. Stop that server, and remove them$beside"
	require_unused "$installed" "$beside"
	is_installed || require_unused $service_data "$beside"
	chmod 700 .
	claim "$installed"
	chmod 755 "$installed"
	for file in $files; do
		[ ! -e "$file" ] || install_file "$file"
	done
	install -d -m 700 -o ringcached -g ringcached $service_data
	new=$config.ringctl-init
	service_configuration >"$new"
	chmod 644 "$new"
	if [ -n "$server" ] && ! problem=$("$server" --config="$new" -u ringcached --check-config 2>&1); then
		fail "$config is unchanged, because $("$server" -V) refuses the new file: $problem"
	fi
	connect_backups
	! systemctl is-active --quiet ringcached 2>/dev/null || say "stopping the package's default cache"
	systemctl stop ringcached
	mv --backup=numbered "$new" "$config"
	sync "$config" "$installed"/*
	say "installed $config and $installed; make later changes there"
}

start_service() {
	if ! is_configured; then
		install_service
	elif ! service_configuration | cmp -s - "$config"; then
		say "the service uses $config, which differs from $PWD/ringcached.conf"
	fi
	systemctl enable --quiet ringcached
	if ! systemctl start ringcached; then
		journalctl -u ringcached -n 10 --no-pager >&2 || true
		fail "ringcached.service failed to start"
	fi
	say "running as ringcached.service"
}

stop_service() {
	systemctl disable --now ringcached
	say "stopped; its data stays in $service_data"
}

renew_service() {
	for file in $certificates; do
		install_file "$file"
	done
}

# ---------------------------------------------------------------- in this directory

# Root runs the node as the owner of its data or of this directory, or else as a system user.
choose_user() {
	for user in $(stat -L -c %U data . 2>/dev/null) ringcached nobody; do
		[ "$(id -u "$user" 2>/dev/null || echo 0)" -eq 0 ] || return 0
	done
	fail "there is no user to run the node; create one with: useradd --system ringcached"
}

# A copy may have changed the modes and owners. The node's user does not get this script.
protect_files() {
	user=''
	chmod 700 start
	chmod 644 ringcached.conf node.env
	if is_root; then
		choose_user
		chmod 711 .
	else
		chmod 700 .
	fi
	for file in $files ringcached.log data; do
		[ -e "$file" ] || continue
		chmod go= "$file"
		[ -z "$user" ] || chown -h "$user" "$file"
	done
}

# The server inherits the lock, so it lasts exactly as long as the node runs.
is_running() {
	exec 9<data/node.id
	! flock -n 9
}

prepare_here() {
	[ -n "$server" ] || fail "ringcached is not in \$PATH; install it, or set RINGCACHED to its path"
	require_unused "$PWD/data"
	claim data
	: >>ringcached.log
	protect_files
}

# run_server COMMAND...: the paths also work below a directory that the node's user cannot enter,
# such as /root.
run_server() {
	exec "$@" --config=/proc/self/cwd/ringcached.conf --pidfile=data/ringcached.pid ${user:+"--user=$user"}
}

start_foreground() {
	prepare_here
	! is_running || fail "already running"
	rm -f data/ringcached.pid
	run_server "$server"
}

start_here() {
	prepare_here
	if is_running; then
		say "already running"
		return
	fi
	rm -f data/ringcached.pid
	logged=$(wc -c <ringcached.log)
	run_server setsid "$server" --log-file=/proc/self/cwd/ringcached.log </dev/null >>ringcached.log 2>&1 &
	polls=0
	until [ -s data/ringcached.pid ]; do
		if ! kill -0 $! 2>/dev/null; then
			tail -c +$((logged + 1)) ringcached.log >&2
			[ -z "$config" ] || is_root || say "to run it as ringcached.service: sudo $PWD/start" >&2
			fail "failed to start"
		fi
		polls=$((polls + 1))
		[ $((polls % 100)) -ne 0 ] || say "still starting: $(tail -n 1 ringcached.log)"
		sleep 0.05
	done
	say "running as process $!, with its data and log in $PWD. It does not start at boot"
}

stop_here() {
	if [ -e data/node.id ] && is_running; then
		[ -s data/ringcached.pid ] || fail "still starting or stopping; try again"
		kill "$(cat data/ringcached.pid)"
		flock 9
	fi
	say "stopped; its data stays in $PWD/data"
}

renew_here() {
	protect_files
}

# ---------------------------------------------------------------- the choice

has_data_here() {
	[ -e data ] && [ -n "$(find data/ -mindepth 1 ! -name node.id)" ]
}

# A node stays where its data is.
choose_place() {
	place=here
	if has_data_here; then
		return
	elif is_installed; then
		place=service
		is_root || fail "this node is ringcached.service; repeat the command with sudo"
	elif [ -z "$1" ] && [ -n "$config" ] && [ "$shares_machine" = no ] && is_root; then
		place=service
	fi
}

set_peers() {
	peers=$(printf %s "$1" | sed 's/[\\&|]/\\&/g')
	line='^[[:space:]]*peers[[:space:]=].*'
	set -- "$PWD/ringcached.conf"
	[ $place = here ] || set -- "$@" "$config"
	for file; do
		grep -qi "$line" "$file" || fail "$file has no peers line, so nothing was changed"
	done
	sed -i --follow-symlinks "s|$line|peers $peers|I" "$@"
}

server=$(command -v "${RINGCACHED:-ringcached}") && server=$(realpath -s "$server") || server=''
cd "$(dirname "$(realpath "$0")")"
# shellcheck source=/dev/null
. ./node.env
for file in $files ringcached.conf; do
	[ -r "$file" ] || [ "$file" = users ] || fail "cannot read $PWD/$file; copy the whole directory"
done
find_service
choose_place "${1:-}"
case $#:${1:-} in
0:) "start_$place" ;;
1:--here | 1:--foreground)
	[ $place = here ] || fail "this node is ringcached.service; start it without $1"
	"start_${1#--}"
	;;
1:--stop) "stop_$place" ;;
1:--renew)
	"renew_$place"
	say "a running node loads the new certificate within seconds"
	;;
1:--peers=?*) set_peers "${1#*=}" ;;
*)
	sed -n '2,/^set/s/^# \{0,1\}//p' start
	[ "$1" = --help ] || exit 2
	;;
esac
