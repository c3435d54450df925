#!/usr/bin/env bash
# Runs the commands of the README and of the GitHub workflow in new Debian roots, where only those commands install
# packages. It tests the commit HEAD, and needs root and the network.
#   test_chroot.sh [--keep DIRECTORY] [STEP... | test-root | dist-root]
# A step is a make target, or `tour` for the README's examples. By default all steps run.
# --keep leaves the roots, with their packages and builds, and the logs in the directory. The next run reuses them.
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
die() { echo "test_chroot: $*" && exit 1; }

# job_commands JOB: the shell commands of one of the workflow's jobs.
job_commands() { sed -n "/^  $1:/,/^\$/s/^ *- run: //p" "$root/.github/workflows/ci.yml"; }
job_targets() { job_commands "$1" | grep -oP '^make \K.*' || die "the workflow's job '$1' runs no make target" >&2; }

# A release is built in a root of its own, so that the packages of the tests cannot hide a missing one.
steps=()
declare -A root_of
test_steps="build demo tour $(job_targets test)"
dist_steps="dist $(job_targets dist)"
for step in $test_steps; do steps+=("$step") root_of[$step]="test"; done
for step in $dist_steps; do steps+=("$step") root_of[$step]=dist; done

work=
if [ "${1:-}" = --keep ]; then
    work=$(realpath -m "${2:?--keep needs a directory}")
    shift 2
fi
# shellcheck disable=SC2086 # lists of words
case $* in
'') set -- "${steps[@]}" ;;
test-root) set -- $test_steps ;;
dist-root) set -- $dist_steps ;;
esac
for step; do [ -n "${root_of[$step]:-}" ] || die "there is no step '$step'; the steps are: ${steps[*]}"; done

unshare --mount --pid --fork true 2>/dev/null || { echo "needs root, to create namespaces" && exit 77; }
command -v debootstrap >/dev/null || { echo "needs debootstrap: tools/deps.sh long" && exit 77; }
if [ -z "$work" ]; then
    work=$(mktemp -d)
    trap 'rm -rf --one-file-system "$work"' EXIT
fi
mkdir -p "$work"
commit=$(git -C "$root" rev-parse HEAD)

# inside COMMAND: runs it in the clone in $os, without this shell's variables. Its processes and mounts end with it.
inside() {
    # shellcheck disable=SC2016 # the inner shell expands them
    unshare --mount --pid --fork --kill-child bash -ec '
        mount --bind "$0" "$0" # a test can create a mount namespace only if / is a mount point
        mount -t proc none "$0/proc"
        for directory in /dev /sys; do mount --rbind $directory "$0$directory"; done
        exec chroot "$0" env -i -C /root/stele HOME=/root PATH=/usr/local/bin:/usr/sbin:/usr/bin LC_ALL=C.UTF-8 \
            {PIP_CERT,CURL_CA_BUNDLE,NODE_EXTRA_CA_CERTS,CONDA_SSL_VERIFY}=/etc/ssl/certs/ca-certificates.crt STELE_SKIPS_FAIL=1 \
            ${http_proxy:+http_proxy="$http_proxy"} ${https_proxy:+https_proxy="$https_proxy"} bash -c "$1; exit"
    ' "$os" "$1" </dev/null >"$log" 2>&1 || { tail -n 60 "$log" && die "failed: $1"; }
}

# enter_root test|dist: sets $os, creates that root if necessary, and checks out the commit there.
enter_root() {
    os=$work/$1.root
    if [ ! -d "$work/minimal.root" ]; then
        rm -rf --one-file-system "$work/new.root"
        "$root/deploy/minimal.sh" "$work/new.root"
        mv "$work/new.root" "$work/minimal.root"
    fi
    if [ ! -f "$os/prepared" ]; then
        rm -rf --one-file-system "$os"
        cp -a "$work/minimal.root" "$os"
        # Tests build earlier releases from the history, and the root cannot reach objects of another repository.
        git clone --quiet --no-checkout --no-hardlinks --dissociate "$root" "$os/root/stele"
        if [ "$1" = dist ]; then
            inside "$(job_commands dist | grep '^apt-get')"
        else
            inside "apt-get update && apt-get install -y --no-install-recommends make"
        fi
        touch "$os/prepared"
    fi
    git -C "$os/root/stele" fetch --quiet "$root" "$commit"
    git -C "$os/root/stele" checkout --quiet --force --detach "$commit"
}

for step; do
    began=$SECONDS log=$work/$step.log
    enter_root "${root_of[$step]}"
    # The workflow installs micromamba with an action. The README's steps must work without it.
    if [[ " build demo tour " != *" $step "* ]] && command -v micromamba >/dev/null; then
        install "$(command -v micromamba)" "$os/usr/local/bin"
    fi
    if [ "$step" = tour ]; then
        # It uses this machine's default port.
        (flock -w 120 9 && inside "cluster-tests/manual/tour.sh README.md" 9>&-) 9>"${TMPDIR:-/tmp}/stele-tour.lock"
    else
        inside "make $step"
    fi
    [ "$step" != demo ] || grep -qx 'demo: done' "$log" || { tail -n 40 "$log" && die "make demo stopped early"; }
    echo "ok: $step, in $((SECONDS - began)) s"
done
