#!/usr/bin/env bash
# t/kubernetes/node.sh COMMAND...: starts a one-node Kubernetes cluster, and runs COMMAND on the node.
#
# sandbox.py runs this as the first process of new namespaces, so everything ends with it. The network
# has no route out, and all files are in memory, except for the logs in $LOGS. $NEW_BUILD and $OLD_BUILD
# have the programs for the images, $CNI the network plugins, and $TOOLS those of Kubernetes.
# In place of the builds, $RELEASE_IMAGE can be an archive of images.
set -euo pipefail
: "${NEW_BUILD=}" "${OLD_BUILD=}" "${RELEASE_CHART=}" "${RELEASE_IMAGE=}"

node=10.244.0.1 pods=10.244.0.0/16 services=10.96.0.0/16
export HOME=/var/lib/node KUBECONFIG=/var/lib/node/kubeconfig TMPDIR=/var/lib/node/scratch
# The Go programs spend less time on garbage collection, and take more memory.
export GOGC=300

# Hides the machine's state and sockets. The test's own directories stay, even below /var/lib.
isolate_files() {
	local directory descriptor
	local -A kept=()

	for directory in "$SOURCE" "$NEW_BUILD" "$OLD_BUILD" "$LOGS" "$TOOLS" "${RELEASE_CHART%/*}" "${RELEASE_IMAGE%/*}"; do
		if [[ -d $directory && $directory =~ ^/(run|var/lib|var/log)/ ]]; then
			exec {descriptor}<"$directory"
			kept[$directory]=$descriptor
		fi
	done
	for directory in /run /var/lib /var/log; do
		mount -n -t tmpfs -o mode=755 tmpfs $directory
	done
	for directory in "${!kept[@]}"; do
		mkdir -p "$directory"
		mount --no-canonicalize --bind "/proc/1/fd/${kept[$directory]}" "$directory"
	done
	mkdir -p $TMPDIR
}

# cover FILE: in these namespaces, FILE has the contents of the standard input.
cover() {
	local target copy

	target=$(readlink -m "$1") copy=$(mktemp)
	cat >"$copy"
	# /etc/resolv.conf is often a link into /run.
	[[ $target != /run/* ]] || install -D /dev/null "$target"
	mount --bind "$copy" "$target"
}

# Leaves /sys read-only, except for the cgroups of the sandbox.
isolate_cgroups() {
	local kind controllers

	kind=$(stat -fc %T /sys/fs/cgroup)
	umount -R /sys
	mount -t sysfs -o ro sysfs /sys
	if [ "$kind" = cgroup2fs ]; then
		mount -t cgroup2 cgroup2 /sys/fs/cgroup
		# Only a cgroup without processes can pass controllers on. sandbox.py moves unshare out.
		mkdir /sys/fs/cgroup/node
		echo 0 >/sys/fs/cgroup/node/cgroup.procs
		read -ra controllers </sys/fs/cgroup/cgroup.controllers
		retry sh -c "echo ${controllers[*]/#/+} >/sys/fs/cgroup/cgroup.subtree_control"
		return
	fi
	mount -t tmpfs tmpfs /sys/fs/cgroup
	while IFS=: read -r _ kind _; do
		[ -n "$kind" ] || continue
		mkdir "/sys/fs/cgroup/${kind#name=}"
		mount -t cgroup -o "$kind" cgroup "/sys/fs/cgroup/${kind#name=}"
		# The node's many threads compete with the pods as one group. The kubelet expects the same path in both.
		if [[ ,$kind, =~ ,(cpu|memory), ]]; then
			mkdir "/sys/fs/cgroup/$kind/node"
			echo 0 >"/sys/fs/cgroup/$kind/node/cgroup.procs"
		fi
	done <<<"$(</proc/1/cgroup)"
}

# Only the tunables of this network stay writable. The kubelet insists on setting six others, and gets copies.
isolate_tunables() {
	local tunable

	mount --bind /proc/sys /proc/sys
	mount --bind /proc/sys/net /proc/sys/net
	mount -o remount,bind,ro /proc/sys
	for tunable in /proc/sys/{vm/{overcommit_memory,panic_on_oom},kernel/{panic,panic_on_oops,keys/root_max{keys,bytes}}}; do
		cover "$tunable" <<<"$(<"$tunable")"
	done
}

create_network() {
	printf 'nameserver %s\nsearch cluster.local\noptions ndots:5\n' $node | cover /etc/resolv.conf
	printf '127.0.0.1 localhost\n%s node\n' $node | cover /etc/hosts
	hostname node
	ip link set lo up
	# Without an address of its own, a bridge changes its address as pods come and go.
	ip link add cni0 address 02:00:00:00:00:01 type bridge
	ip address add $node/16 dev cni0
	ip link set cni0 up
	ip route add $services dev cni0
	echo 1 >/proc/sys/net/ipv4/ip_forward
}

# start NICENESS PROGRAM ARGUMENT...: what is not on the path of a request yields the CPU to the load.
start() {
	nice -n "$@" &>"$LOGS/$2.log" &
}

# retry COMMAND...: until it succeeds, for two minutes.
retry() {
	local deadline=$((SECONDS + 120))

	until "$@" &>"$TMPDIR/retry"; do
		if ((SECONDS > deadline)); then
			tail -n 5 "$LOGS"/*.log "$TMPDIR/retry"
			echo "the cluster did not start: \"$*\" keeps failing; see $LOGS"
			exit 1
		fi
		sleep 1
	done
}

start_api() {
	openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=node \
		-addext subjectAltName=IP:$node,IP:10.96.0.1 -keyout key.pem -out cert.pem 2>"$LOGS/openssl.log"
	openssl ec -in key.pem -out signing.pem 2>>"$LOGS/openssl.log"
	openssl rand -hex 16 >token
	echo "$(<token),admin,1,system:masters" >tokens.csv
	install -m 600 /dev/stdin $KUBECONFIG <<-END
		apiVersion: v1
		kind: Config
		clusters: [{name: test, cluster: {server: "https://$node:6443", certificate-authority: $HOME/cert.pem}}]
		users: [{name: admin, user: {token: "$(<token)"}}]
		contexts: [{name: test, context: {cluster: test, user: admin}}]
		current-context: test
	END
	start 5 etcd --data-dir=/var/lib/etcd
	start 5 kube-apiserver --etcd-servers=http://127.0.0.1:2379 --advertise-address=$node --bind-address=$node \
		--service-cluster-ip-range=$services --tls-cert-file=cert.pem --tls-private-key-file=key.pem \
		--token-auth-file=tokens.csv --authorization-mode=RBAC --service-account-issuer=test \
		--service-account-key-file=signing.pem --service-account-signing-key-file=signing.pem
}

# No process may lower its OOM score, which would put the machine's other processes first in line.
start_containerd() {
	mkdir cni
	cat >cni/pods.conflist <<-END
		{"cniVersion": "1.0.0", "name": "pods", "plugins": [{"type": "bridge", "bridge": "cni0", "hairpinMode": true,
		  "ipam": {"type": "host-local", "subnet": "$pods", "routes": [{"dst": "$services", "gw": "$node"}]}}]}
	END
	cat >containerd.toml <<-END
		version = 2
		disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs"]
		[plugins."io.containerd.grpc.v1.cri"]
		sandbox_image = "pause:1"
		restrict_oom_score_adj = true
		disable_apparmor = true
		[plugins."io.containerd.grpc.v1.cri".cni]
		bin_dir = "$CNI"
		conf_dir = "$HOME/cni"
	END
	start 5 containerd --config containerd.toml
	retry ctr version
}

# import_image TAG ENTRYPOINT PROGRAM...: the programs and their libraries, with the Containerfile's user.
import_image() {
	local tag=$1 entrypoint=$2 architecture
	shift 2

	architecture=$(uname -m | sed -e s/x86_64/amd64/ -e s/aarch64/arm64/)
	mkdir -p image/files/{usr/bin,usr/lib,etc,tmp}
	ln -s usr/bin image/files/bin
	install "$@" image/files/usr/bin
	# The image has no ld.so.cache, which would find a compiler's own libraries. The loader keeps its path.
	ldd "$@" | awk '$2 == "=>" {print $3}' | sort -u | xargs cp -L -t image/files/usr/lib
	ldd "$@" | awk '$1 ~ /^\// && $2 ~ /^\(/ {print $1}' | sort -u | xargs cp -L --parents -t image/files
	echo 'hosts: files dns' >image/files/etc/nsswitch.conf
	echo 'root:x:0:0::/:/bin/sh' >image/files/etc/passwd
	echo 'root:x:0:' >image/files/etc/group
	tar -C image/files -cf image/layer.tar .
	cat >image/config.json <<-END
		{"architecture": "$architecture", "os": "linux",
		 "config": {"User": "11211:11211", "Env": ["PATH=/usr/bin"], "Entrypoint": $entrypoint},
		 "rootfs": {"type": "layers", "diff_ids": ["sha256:$(sha256sum <image/layer.tar | cut -c1-64)"]}}
	END
	printf '[{"Config": "config.json", "RepoTags": ["%s"], "Layers": ["layer.tar"]}]' "$tag" >image/manifest.json
	tar -C image -c manifest.json config.json layer.tar | ctr -n k8s.io images import - >>"$LOGS/images.log"
	rm -r image
}

import_images() {
	local build version

	cp /bin/sleep pause
	import_image pause:1 '["pause", "infinity"]' ./pause
	[ -z "$RELEASE_IMAGE" ] || ctr -n k8s.io images import "$RELEASE_IMAGE" >>"$LOGS/images.log"
	for build in ${NEW_BUILD:+"$NEW_BUILD"} ${OLD_BUILD:+"$OLD_BUILD"}; do
		[[ $("$build/ringcached" --version) =~ [0-9]+\.[0-9]+\.[0-9]+ ]]
		version=${BASH_REMATCH[0]}
		import_image "ringcached:$version" '["ringcached"]' "$build"/{ringcached,ringctl/ringctl} /bin/{bash,sh,sleep,cat,ls}
	done
}

start_kubelet() {
	cat >kubelet.yaml <<-END
		apiVersion: kubelet.config.k8s.io/v1beta1
		kind: KubeletConfiguration
		authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
		authorization: {mode: AlwaysAllow}
		containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
		cgroupDriver: cgroupfs
		failCgroupV1: false
		failSwapOn: false
		oomScoreAdj: 0
		maxOpenFiles: 4096
		makeIPTablesUtilChains: false
		clusterDNS: [$node]
		clusterDomain: cluster.local
		resolvConf: ""
		volumePluginDir: /var/lib/volume-plugins
		imageGCHighThresholdPercent: 100
		evictionHard: {memory.available: 100Mi}
	END
	start 5 kubelet --kubeconfig=$KUBECONFIG --config=kubelet.yaml --node-ip=$node
}

# Caches as kubeadm's configuration long did, and forwards nothing. The second zone answers as an upstream server would.
start_dns() {
	cat >Corefile <<-END
		.:53 {
		    errors
		    kubernetes cluster.local {
		        kubeconfig $KUBECONFIG test
		        ttl 30
		    }
		    cache 30
		    loadbalance
		}
		svc:53 {
		    template ANY ANY {
		        rcode NXDOMAIN
		    }
		}
	END
	start 0 coredns -conf Corefile
}

if [ $$ != 1 ] || [ -n "$(ip -o link show up)" ]; then
	echo "node.sh: not in new namespaces; run t/kubernetes/kubernetes.py" >&2
	exit 2
fi
isolate_files
isolate_cgroups
isolate_tunables
create_network
# The kubelet requires shared mounts. They were made private before, so nothing reaches the machine.
mount --make-rshared /

cd $HOME
start_api
start_containerd
import_images
retry kubectl get --raw /readyz
start 5 kube-controller-manager --kubeconfig=$KUBECONFIG --leader-elect=false --secure-port=0 --root-ca-file=cert.pem \
	--service-account-private-key-file=signing.pem --flex-volume-plugin-dir=/var/lib/volume-plugins
start 5 kube-scheduler --kubeconfig=$KUBECONFIG --leader-elect=false --secure-port=0
start_kubelet
start_dns
retry kubectl wait --for=condition=Ready node/node --timeout=20s
start 0 kube-proxy --kubeconfig=$KUBECONFIG --proxy-mode=nftables --cluster-cidr=$pods --oom-score-adj=0 \
	--conntrack-max-per-core=0 --conntrack-tcp-timeout-established=0 --conntrack-tcp-timeout-close-wait=0
retry nft list table ip kube-proxy
echo "the cluster is up after $SECONDS s"

# No exec: this shell reaps the orphans.
"$@" || exit
