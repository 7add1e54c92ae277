#!/bin/sh
# The entry point of the container images. It accepts the options of ringcached, and the commands
# that the images of Redis and Valkey accept.
set -eu

export RINGCACHE_IMAGE_DATA="${RINGCACHE_IMAGE_DATA:-/data}"
data=$RINGCACHE_IMAGE_DATA
program=${RINGCACHE_IMAGE_PROGRAM:-ringcached}

# The server then leaves Bitnami's variables for the password of Redis alone.
case ${1:-} in
memcached | */memcached | *memcached.conf) export RINGCACHE_IMAGE_PROGRAM=memcached ;;
esac

case ${1:--} in
-*) set -- "$program" "$@" ;;
memcached | */memcached) shift && set -- ringcached "$@" ;;
*memcached.conf) set -- ringcached "$@" ;;
*.conf) set -- redis-server "$@" ;;
*) command -v "$1" >/dev/null || set -- "$program" "$@" ;;
esac

if [ "${1##*/}" != ringcached ] && [ "$PWD" = / ]; then
	cd "$data"
fi

case ${1##*/} in
redis-server | valkey-server)
	set -f
	# shellcheck disable=SC2086 # The variable has several words.
	set -- "$@" ${VALKEY_EXTRA_FLAGS:-}
	if [ "$(id -u)" = 0 ] && [ -z "${SKIP_DROP_PRIVS:-}" ]; then
		# A read-only file keeps its owner. The server reports what it cannot write.
		find "$data" ! -user redis -exec chown -h redis {} + 2>/dev/null || true
		# A container without capabilities cannot change its user.
		if setpriv --reuid=redis --regid=redis --clear-groups true 2>/dev/null; then
			set -- setpriv --reuid=redis --regid=redis --clear-groups "$@"
		fi
	fi
	;;
esac
exec "$@"
