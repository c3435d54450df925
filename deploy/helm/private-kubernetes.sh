#!/usr/bin/env bash
# Runs a command beside a Kubernetes cluster of one machine:  private-kubernetes.sh IMAGES.tar COMMAND...
#
# The cluster and the command share new network, mount, PID, IPC, UTS and cgroup namespaces. The network has no uplink,
# all files are in memory, and the machine's sysctls are read-only. Every process ends with this script. IMAGES.tar is
# the only source of images, and must have localhost/pause:test. Needs root and the programs that test.sh installs.
# Exits with 77 if the cluster cannot run here. The logs are copied to the directory KUBERNETES_LOGS, if that is set.
set -euo pipefail
skip() { echo "$*" && exit 77; }
[ $# -ge 2 ] || { echo "usage: private-kubernetes.sh IMAGES.tar COMMAND..." >&2 && exit 2; }

# The v1 hierarchies that this process is in, as CONTROLLERS:PATH. There are none with cgroup v2.
mapfile -t hierarchies < <(sed -nE 's/^[1-9][0-9]*://p' /proc/self/cgroup)

# Outside the namespaces.

remove_cgroups() {
    local group
    for group in "$@"; do
        for _ in {1..50}; do # a cgroup is busy until its killed processes have exited
            [ -d "$group" ] || break
            find "$group" -depth -type d -delete 2>/dev/null || sleep 0.2
        done
        [ ! -d "$group" ] || echo "cannot remove $group" >&2
    done
}

create_cgroups() {
    local entry parent parents=() weight
    for entry in "${hierarchies[@]}"; do
        entry=${entry#name=}
        parents+=("/sys/fs/cgroup/${entry%%:*}${entry#*:}")
    done
    # With v2, only the root can both have processes and pass controllers on.
    [ ${#parents[@]} -gt 0 ] || parents=(/sys/fs/cgroup)
    # Niceness has no effect across cgroups, so the group gets the weight of eight processes as nice as this one.
    weight=$(awk -v level="$(nice)" 'BEGIN { printf "%d", 8 * 1024 / 1.25 ^ (level > 0 ? level : 0) }')
    for parent in "${parents[@]}"; do
        mkdir "$parent/stele-kubernetes-$$" || skip "cannot create a cgroup in $parent"
        groups+=("$parent/stele-kubernetes-$$")
        if [ -f "$parent/cpuset.cpus" ]; then
            cat "$parent/cpuset.cpus" >"${groups[-1]}/cpuset.cpus"
            cat "$parent/cpuset.mems" >"${groups[-1]}/cpuset.mems"
        fi
        [ ! -f "${groups[-1]}/cpu.shares" ] || echo "$weight" >"${groups[-1]}/cpu.shares"
        [ ! -f "${groups[-1]}/cpu.weight" ] || echo $((weight * 100 / 1024)) >"${groups[-1]}/cpu.weight"
    done
}

if [ "$1" != --inside ]; then
    unshare --net --mount --cgroup true 2>/dev/null || skip "needs root, to create namespaces"
    groups=() child=''
    trap '[ -z "$child" ] || kill -KILL "$child" 2>/dev/null || true; remove_cgroups "${groups[@]}"' EXIT
    trap 'exit 130' INT TERM HUP
    create_cgroups
    (
        for group in "${groups[@]}"; do echo "$BASHPID" >"$group/cgroup.procs"; done
        exec setpriv --pdeathsig KILL unshare --net --mount --pid --ipc --uts --cgroup --fork --kill-child \
            --mount-proc "${BASH_SOURCE[0]}" --inside "$@"
    ) &
    child=$!
    status=0
    wait "$child" || status=$?
    child=''
    exit "$status"
fi

# Inside.

[ $$ = 1 ] || { echo "private-kubernetes.sh: --inside is for this script's own use" >&2 && exit 2; }
images=$2
shift 2
work=/run/kubernetes address=10.88.0.1
mount() { command mount --no-mtab "$@"; }

# cover FILE TEXT: only this mount namespace sees the text.
cover() {
    local copy
    copy=$(mktemp)
    echo "$2" >"$copy"
    chmod 644 "$copy"
    mount --bind "$copy" "$1"
}

isolate() {
    local entry directory resolv_conf
    resolv_conf=$(readlink -m /etc/resolv.conf)
    for directory in /run /var/lib /var/log; do mount -t tmpfs -o mode=755 none "$directory"; done
    mkdir -p "$work"/{logs,cni,tmp}
    export TMPDIR=$work/tmp HOME=$work KUBECONFIG=$work/kubeconfig
    unset "${!XDG_@}" "${!HELM_@}" {http,https,all}_proxy {HTTP,HTTPS,ALL}_PROXY
    [[ $resolv_conf != /run/* ]] || install -D /dev/null "$resolv_conf"
    cover "$resolv_conf" "nameserver $address"
    cover /etc/hosts "127.0.0.1 localhost"$'\n'"$address machine"
    hostname machine

    # Only /proc/sys/net belongs to a namespace. The kubelet writes six other sysctls unless it reads these values.
    mount --bind /proc/sys /proc/sys
    mount --bind /proc/sys/net /proc/sys/net
    mount -o remount,bind,ro /proc/sys
    for entry in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
        kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
        cover "/proc/sys/${entry%=*}" "${entry#*=}"
    done
    mount --bind /dev/null /dev/kmsg # the kubelet would read the machine's kernel log

    umount --no-mtab --lazy /sys
    mount -t sysfs -o ro none /sys
    if [ ${#hierarchies[@]} -gt 0 ]; then
        mount -t tmpfs none /sys/fs/cgroup
        for entry in "${hierarchies[@]%%:*}"; do
            directory=/sys/fs/cgroup/${entry#name=}
            mkdir "$directory"
            mount -t cgroup -o "${entry/#name=/none,name=}" none "$directory"
        done
    else
        mount -t cgroup2 none /sys/fs/cgroup
        mkdir /sys/fs/cgroup/daemons
        echo $$ >/sys/fs/cgroup/daemons/cgroup.procs
        echo "$(</sys/fs/cgroup/cgroup.controllers)" | sed -E 's/[^ ]+/+&/g' >/sys/fs/cgroup/cgroup.subtree_control
    fi
    mount --make-rshared / # among this namespace and its containers: unshare has detached it from the machine's

    ip link set lo up
    ip link add cni0 address 02:00:00:00:00:01 type bridge
    ip address add "$address/16" dev cni0
    ip link set cni0 up
}

configure() {
    local token
    token=$(openssl rand -hex 16)
    openssl req -x509 -newkey rsa:2048 -nodes -keyout key.pem -out cert.pem -days 2 -subj /CN=kubernetes \
        -addext "subjectAltName=IP:$address" 2>/dev/null
    echo "$token,admin,admin,system:masters" >tokens.csv
    install -m 600 /dev/stdin kubeconfig <<EOF
apiVersion: v1
kind: Config
clusters: [{name: test, cluster: {server: "https://$address:6443", certificate-authority: $work/cert.pem}}]
users: [{name: test, user: {token: "$token"}}]
contexts: [{name: test, context: {cluster: test, user: test}}]
current-context: test
EOF
    # host-local hands out addresses in turn, so a new pod always has a new one.
    cat >cni/bridge.conflist <<EOF
{"cniVersion": "1.0.0", "name": "test", "plugins": [{"type": "bridge", "bridge": "cni0", "hairpinMode": true,
  "ipam": {"type": "host-local", "subnet": "10.88.0.0/16", "gateway": "$address", "routes": [{"dst": "0.0.0.0/0"}]}}]}
EOF
    # Here and in the kubelet, no process asks for a better OOM score than the caller's.
    cat >containerd.toml <<EOF
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:test"
restrict_oom_score_adj = true
disable_apparmor = true
cni = {bin_dir = "${CNI_PATH:-/usr/lib/cni}", conf_dir = "$work/cni"}
EOF
    cat >kubelet.yaml <<EOF
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
clusterDNS: [$address]
clusterDomain: cluster.local
volumePluginDir: $work/plugins
oomScoreAdj: $(</proc/self/oom_score_adj)
failSwapOn: false
localStorageCapacityIsolation: false
evictionHard: {memory.available: 1Mi}
imageGCHighThresholdPercent: 100
syncFrequency: 5s
EOF
    cat >proxy.yaml <<EOF
apiVersion: kubeproxy.config.k8s.io/v1alpha1
kind: KubeProxyConfiguration
clientConnection: {kubeconfig: $KUBECONFIG}
mode: iptables
oomScoreAdj: $(</proc/self/oom_score_adj)
conntrack: {maxPerCore: 0}
EOF
    # As in a real cluster, the cache serves a deleted pod's address, and the absence of a new name, for a while.
    cat >Corefile <<EOF
cluster.local {
    bind $address
    errors
    kubernetes cluster.local {
        kubeconfig $KUBECONFIG test
        ttl 5
    }
    cache 5
}
EOF
}

start() { "$@" >"$work/logs/$1.log" 2>&1 & }

# await LOG COMMAND...
await() {
    local log=$1 deadline=$((SECONDS + 300))
    shift
    until "$@" >/dev/null 2>&1; do
        [ $SECONDS -lt $deadline ] || { tail -n 20 "$work/logs/$log.log" && echo "$log did not start" && exit 1; }
        sleep 2
    done
}

start_cluster() {
    start etcd --data-dir "$work/etcd"
    start containerd --config containerd.toml
    # The feature gate gives pods their machine's zone, as Kubernetes does by default from 1.35 on.
    start kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address "$address" --cert-dir "$work" \
        --tls-cert-file cert.pem --tls-private-key-file key.pem --token-auth-file tokens.csv \
        --service-account-key-file cert.pem --service-account-signing-key-file key.pem \
        --service-account-issuer https://kubernetes.default.svc --service-cluster-ip-range 10.96.0.0/16 \
        --kubelet-preferred-address-types InternalIP --feature-gates PodTopologyLabelsAdmission=true
    await containerd ctr version
    ctr --namespace k8s.io images import "$images" >/dev/null
    await kube-apiserver kubectl get --raw /readyz
    start kube-controller-manager --kubeconfig kubeconfig --leader-elect=false --secure-port 0 \
        --flex-volume-plugin-dir "$work/plugins" --node-monitor-grace-period 10m --root-ca-file cert.pem
    start kube-scheduler --kubeconfig kubeconfig --leader-elect=false --secure-port 0
    start kubelet --kubeconfig kubeconfig --config kubelet.yaml --node-ip "$address" \
        --node-labels topology.kubernetes.io/zone=zone-a
    start coredns -conf Corefile
    await kubelet kubectl wait --for condition=Ready --timeout 10s node/machine
    start kube-proxy --config proxy.yaml
    await kube-controller-manager kubectl get serviceaccount default
    await coredns getent hosts kubernetes.default.svc.cluster.local
}

trap 'exit 130' INT TERM HUP
isolate
[ -z "${KUBERNETES_LOGS:-}" ] || trap 'cp -r "$work"/logs/* /var/log/pods "$KUBERNETES_LOGS" || true' EXIT
pushd "$work" >/dev/null
configure
start_cluster
popd >/dev/null
"$@"
