# shellcheck shell=bash
# For tests that copy or change a running node's files. The test defines `die`.

# Runs a command while no thread of the process runs, so that the process cannot create, rename or remove a file
# between the command's steps.
while_paused() { # PID COMMAND...
    local deadline=$((SECONDS + 60))
    kill -STOP "$1"
    # A thread stops only after its current file operation.
    while grep -qsP '^State:\t[^T]' "/proc/$1"/task/*/status; do
        [ $SECONDS -lt $deadline ] || die "process $1 did not pause"
    done
    "${@:2}"
    kill -CONT "$1"
}
