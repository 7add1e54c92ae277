# shellcheck shell=bash
# script/smoke.sh: starts servers as a user does, for script/test. Read with the tree's root as working directory.

# try_server COMMAND...: the server answers, and exits with status 0 when told to.
try_server() {
	local port=$((20000 + RANDOM % 10000)) pid line reply tries

	"$@" -l 127.0.0.1 -p "$port" &
	pid=$!
	for ((tries = 0; tries < 2400; tries++)); do
		kill -0 $pid || return
		{ exec 3<>"/dev/tcp/127.0.0.1/$port"; } 2>/dev/null && break
		sleep 0.1
	done
	printf 'set greeting 0 60 5\r\nhello\r\nget greeting\r\nquit\r\n' >&3
	for line in STORED 'VALUE greeting 0 5' hello END; do
		read -r -t 60 -u 3 reply || return
		echo "$reply"
		[ "$reply" = "$line"$'\r' ] || return
	done
	kill -TERM $pid && wait $pid
}
export -f try_server

# What one of three nodes is told, another one knows; all end when told to, and nothing is left of them.
try_cluster() {
	local port=$((12000 + RANDOM % 9000)) said=build/cluster.out pid secret line reply tries
	local ringctl=(build/release/ringctl/ringctl -s "127.0.0.1:$((port + 2))")

	script/server --cluster 3 -p "$port" >$said &
	pid=$!
	for ((tries = 0; tries < 2400; tries++)); do
		kill -0 $pid || return
		grep -q 'nodes set' $said && break
		sleep 0.1
	done
	cat $said
	exec 3<>"/dev/tcp/127.0.0.1/$port"
	printf 'set greeting 0 60 5\r\nhello\r\nquit\r\n' >&3
	read -r -t 60 -u 3 reply && [ "$reply" = STORED$'\r' ] || return
	[ "$(redis-cli -p $((port + 1)) get greeting)" = hello ] || return
	[ "$("${ringctl[@]}" get greeting)" = hello ] || return
	"${ringctl[@]}" status && "${ringctl[@]}" ring greeting || return
	secret=$(sed -n 's/.*-S \([^ ]*\) nodes set.*/\1/p' $said)
	line=$(sed -n 's/.*nodes set //p' $said)
	[ "$(stat -c %a "$secret")" = 600 ] && "${ringctl[@]}" -S "$secret" nodes set "$line" || return
	kill -TERM $pid && wait $pid || return
	[ ! -e "$secret" ] && ! "${ringctl[@]}" status
}
export -f try_cluster

# The same with an etcd that decides, which it starts beside the nodes.
try_etcd() {
	local port=$((12000 + RANDOM % 9000)) pid tries

	script/server --cluster 2 -p "$port" --authority=etcd >build/etcd.out &
	pid=$!
	for ((tries = 0; tries < 2400; tries++)); do
		kill -0 $pid || return
		grep -q 'etcdctl' build/etcd.out && build/release/ringctl/ringctl -s "127.0.0.1:$port" status --verbose | grep 'coordinator: etcd' && break
		sleep 0.1
	done
	cat build/etcd.out
	kill -TERM $pid && wait $pid && ((tries < 2400))
}
export -f try_etcd
