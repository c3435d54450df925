#!/usr/bin/env bash
# Writes promoted-0.5.tar.zst for test_log_shapes.sh: a node's directory with logs that have the control batch of a
# promotion, and their records.
#   make_promoted_logs.sh DIRECTORY OF THE PROGRAMS OF RELEASE 0.5.0
# shellcheck source=cluster-tests/compat/compat_lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/compat_lib.sh"
# shellcheck source=cluster-tests/compat/shapes_lib.sh
. "$here/shapes_lib.sh"

[[ $("$bin/steled" --version) == *" 0.5.0"* ]] || die "$bin does not have release 0.5.0"
start_alone log.cleaner.enable=false
write_promoted_shapes
end 1 TERM
tar -C "$work" --owner 0 --group 0 -c alone expected | zstd -19 -qf -o "$here/promoted-0.5.tar.zst"
