# shellcheck shell=sh disable=SC2154
# t/cli/test_install_config.sh: the sample is valid, and changes nothing for a server that has OPTIONS.
set -eu
at=$(mktemp -d)
trap 'rm -rf "$at"' EXIT
sample=$srcdir/contrib/ringcached.conf.sample

sh "$srcdir/contrib/install-config" "$sample" "$at/fresh" "$srcdir/debian/ringcached.default"
cmp "$sample" "$at/fresh"
grep -qx 'listen 127.0.0.1' "$at/fresh"
"$RINGCACHED" --config="$at/fresh" --check-config

# Empty OPTIONS of an earlier release mean all interfaces and no memory file.
for line in "OPTIONS='-m 4096'" ' OPTIONS = -m 4096' 'OPTIONS=""'; do
	echo "$line" >"$at/default"
	rm -f "$at/upgraded"
	sh "$srcdir/contrib/install-config" "$sample" "$at/upgraded" "$at/default"
	test "$(grep -c '^[^#]' "$at/upgraded")" = 0
done

echo "threads 2" >"$at/edited"
sh "$srcdir/contrib/install-config" "$sample" "$at/edited" "$at/default"
test "$(cat "$at/edited")" = "threads 2"
