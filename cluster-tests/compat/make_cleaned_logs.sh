#!/usr/bin/env bash
# Writes cleaned-0.4.tar.zst for test_log_shapes.sh: a node's directory with every shape of log, and its records.
#   make_cleaned_logs.sh DIRECTORY OF THE PROGRAMS OF RELEASE 0.4.0
# shellcheck source=cluster-tests/compat/compat_lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/compat_lib.sh"
# shellcheck source=cluster-tests/compat/shapes_lib.sh
. "$here/shapes_lib.sh"

[[ $("$bin/steled" --version) == *" 0.4.0"* ]] || die "$bin does not have release 0.4.0"
restart() { end 1 TERM && start_alone log.cleaner.backoff.ms=200; }
start_alone log.cleaner.backoff.ms=200
write_shapes restart
end 1 TERM
tar -C "$work" --owner 0 --group 0 -c alone expected | zstd -19 -qf -o "$here/cleaned-0.4.tar.zst"
