#!/usr/bin/env bash
# Runs the chart on a private Kubernetes cluster, with the image of `make dist`:  test.sh [TEST...]
#
# Needs root and `tools/deps.sh kubernetes`. Helm, etcd, CoreDNS and Kubernetes come from PATH. If one is missing,
# micromamba installs them all from conda-forge into build/kubernetes. Logs are kept in build/kubernetes-logs.
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
root=$(cd "$here/../.." && pwd)
programs=(helm etcd coredns kubectl kubelet kube-{apiserver,controller-manager,scheduler,proxy})
export PATH=$root/build/kubernetes/bin:$PATH KUBERNETES_LOGS=$root/build/kubernetes-logs

missing=()
for program in "${programs[@]}"; do command -v "$program" >/dev/null || missing+=("$program"); done
if [ ${#missing[@]} -gt 0 ]; then
    if ! command -v micromamba >/dev/null; then
        echo "test.sh: put ${missing[*]} on PATH, or install micromamba, which fetches them from conda-forge" >&2
        exit 77
    fi
    micromamba create --quiet --yes --prefix "$root/build/kubernetes" --override-channels --channel conda-forge \
        kubernetes-{server,node,client}=1.34.3 kubernetes-helm=4.2.0 etcd=3.4.16 coredns=1.8.4
fi

"$here/test_rendering.py"

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# One archive in Docker's format, with Stele's image under two tags, and a pause image to hold each pod's namespaces.
mkdir "$work"/{archive,pause}
released=$("$here/../dist/image.sh" stele)
tar -C "$work/archive" -xf "$released" blobs
gcc -static -x c -o "$work/pause/pause" - <<<'int pause(void); int main(void) { for (;;) pause(); }'
tar -C "$work/pause" -cf "$work/archive/pause.tar" .
printf '{"architecture":"%s","os":"linux","config":%s,"rootfs":{"type":"layers","diff_ids":["sha256:%s"]}}' \
    "$(dpkg --print-architecture)" '{"User":"65535","Entrypoint":["/pause"]}' \
    "$(sha256sum <"$work/archive/pause.tar" | cut -d' ' -f1)" >"$work/archive/pause.json"
tar -xOf "$released" manifest.json | python3 -c '
import json, sys
stele = json.load(sys.stdin)[0] | {"RepoTags": ["localhost/stele:old", "localhost/stele:new"]}
json.dump([stele, {"Config": "pause.json", "Layers": ["pause.tar"], "RepoTags": ["localhost/pause:test"]}], sys.stdout)
' >"$work/archive/manifest.json"
(cd "$work/archive" && tar -cf ../images.tar -- *)

# What a kubelet, kube-proxy or a CNI plugin would change on a machine.
machine_state() {
    grep . /proc/sys/{vm/{overcommit_memory,panic_on_oom},kernel/{panic,panic_on_oops,hostname,keys/root_max*}} \
        /proc/sys/net/{ipv4/ip_forward,ipv4/conf/all/route_localnet,netfilter/nf_conntrack_max} 2>/dev/null || true
    ip -brief link | grep cni || true
    nft --stateless list ruleset | grep -E 'KUBE|CNI' || true
    find /sys/fs/cgroup /var/lib /var/log /run -maxdepth 4 \( -name 'kubepods*' -o -name 'stele-kubernetes-*' \
        -o -name kubelet -o -path /var/log/pods -o -path /var/lib/cni \) -prune -print 2>/dev/null || true
}

rm -rf "$KUBERNETES_LOGS"
mkdir -p "$KUBERNETES_LOGS"
machine_state >"$work/before"
status=0
timeout --foreground 2400 "$here/private-kubernetes.sh" "$work/images.tar" \
    "$root/build/python/bin/python" -Bu "$here/test_chart.py" "$@" || status=$?
machine_state | diff "$work/before" - || { echo "FAILED: the test changed this machine" && exit 1; }
exit "$status"
