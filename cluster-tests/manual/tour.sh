#!/usr/bin/env bash
# Runs a page as its reader would: every line of the code blocks that follow "<!-- tour -->", in one shell and in the
# current directory. Each line must succeed and have an expectation below. A trailing backslash continues a line, and so
# does a here-document up to END.
#
# A page with the line "<!-- walkthrough -->" carries its own expectations. All its sh blocks run, and each must print
# the text block that follows it, or nothing if there is none. varying.sed has what may differ.
#
# Usage: tour.sh PAGE [TEXT...]    skips the lines that contain a TEXT
set -eo pipefail
page=$1
shift
varying=$(dirname "$(realpath "${BASH_SOURCE[0]}")")/varying.sed
work=$(mktemp -d)
output=$work/output
touch "$output"
nodes=() # process ids, in the order of the page's job numbers

cleanup() {
    local pid
    for pid in $(jobs -pr); do kill -KILL "$pid" || true; done
    wait
    rm -rf "$work"
} 2>/dev/null
trap cleanup EXIT

die() {
    echo "tour: $page: '$line' $*"
    tail -n 30 "$work"/*
    exit 1
}
prints() {
    local pattern
    for pattern; do grep -qE -- "$pattern" "$output" || die "does not print '$pattern'"; done
}
is_shown() { # every line of the output is a line of the page
    if [ ! -s "$output" ] || grep -vxFf "$page" "$output"; then die "prints other lines than the page shows"; fi
}
silent() { [ ! -s "$output" ] || die "prints something"; }
# eventually COMMAND...: waits where a reader would not type as fast.
eventually() {
    local deadline=$((SECONDS + 60))
    until "$@"; do
        [ "$SECONDS" -lt "$deadline" ] || die "timed out waiting for: $*"
        sleep 0.05
    done
}
is_ready() { grep -q '^ready 127.0.0.1:' "$work/node$1"; }

expect() {
    case ${line%%  #*} in
        "make build") [ -x build/bin/steled ] || die "builds no steled" ;;
        "export PATH="*) [ "$(command -v stele)" = "$PWD/build/bin/stele" ] || die "finds another stele" ;;
        "steled 2>steled.log &"*)
            eventually is_ready 1
            [[ -d stele-data && -s steled.log ]] || die "creates no ./stele-data and ./steled.log"
            [ "$(wc -l <"$work/node1")" = 1 ] || die "prints more than that it is ready" ;;
        "kill %"[0-9]) wait "${nodes[${line:6:1} - 1]}" || die "gives exit code $?" ;;
        "PEERS="* | "printf "* | "stele topic create "*) silent ;;

        # README.md and cli.md
        "cc docs/hello.c "*)
            silent
            awk '/^```/ { inside = $0 == "```c"; next } inside' "$page" | diff - docs/hello.c ||
                die "compiles another program than the page shows" ;;
        *" build/hello") [ "$(cat "$output")" = ciao ] || die "does not print only the first record" ;;
        "stele topic list" | "stele topic list  "*) prints '^greetings +3 ' ;;
        "stele consume greetings --group "*) prints '^ciao$' '^hallo$' '^buongiorno$' ;;
        "stele consume greetings "*)
            [[ $page != */cli.md ]] || is_shown
            [ "$(wc -l <"$output")" = 3 ] || die "does not print three records"
            prints '^1/0 de says hallo$' '^0/0 it says ciao$' '^0/1 it says buongiorno$' ;;
        "stele topic offsets "*) prints '^ +total +3$' ;;
        "stele config set "*) silent ;;
        "stele config describe "*) is_shown ;;
        "stele config history "*) prints ' retention.ms .* 3600000' ;;
        "stele topic alter "*) stele topic list | grep -E '^events +4 ' >/dev/null || die "adds no partitions" ;;
        "stele log explain "*) prints '^Segments$' '^BASE OFFSET ' 'active' ;;
        "stele log stats "*) prints '^partitions +3$' '^record bytes +3 ' ;;
        "stele bench end-to-end "*) prints '^records +(1[0-9]{3}|2000)$' '^failed +0$' ' P50 .* P99 ' ;;
        "stele node slowlog "*) prints '^TIME ' 'hot|cold' ;;
        "stele topic trim "*) is_shown ;;
        "stele topic delete "*) ! stele topic describe scratch &>/dev/null || die "leaves the topic" ;;
        "stele dump --verify "*) prints '0 errors' ;;
        "stele dump "*) prints '^Log starting offset: 0$' '^baseOffset: 0 lastOffset: 1 count: 2 ' ;;

        "stele consume events "*) silent ;;
        "stele consume backup "*) is_shown ;;
        "stele consume prices "*) is_shown; prints '^tea=3$' '^tea=NULL$' ;;
        "stele produce orders --transactional-id "*) silent ;;
        "stele consume orders --isolation-level "*) cmp -s orders.txt "$output" || die "prints other records" ;;

        # groups.md
        "stele consume orders --group billing --count "*) seq 600 | cmp -s - "$output" || die "prints other records" ;;
        "stele consume orders --group billing --to "*) seq 601 900 | cmp -s - "$output" || die "does not resume" ;;
        "stele group list") prints '^billing +Empty +0 +1 ' ;;
        "stele group history "*) prints 'member joined' 'member left' ;;
        "stele group describe "*) prints '^orders +0 +900 +1000 +100 ' ;;
        *" --to earliest --dry-run") prints '^orders +0 +900 +0$' 'nothing was changed' ;;
        *" --to -1h"*) prints '^orders +0 +900 +0$' ;;
        *" orders/0 --to 500"*) prints '^orders +0 +0 +500$' ;;
        *" --shift-by -100") prints '^orders +0 +500 +400$' ;;
        *" --to latest --create"*) prints '^orders +0 +1000$' ;;
        "stele group delete "*) silent ;;
        "stele topic list --internal") prints '^__consumer_offsets +50 ' ;;

        # security.md
        "umask "* | "openssl rand "* | "cat >"*) silent ;;
        "openssl req "*) ;;

        # operations.md
        "steled --node "[123]" "*) ;;
        "export STELE_BOOTSTRAP="* | "export STELE_PROFILE="*) for k in 1 2 3; do eventually is_ready "$k"; done ;;
        "seq 1000 | stele produce orders") silent ;;
        "stele cluster status"*) prints '^ +1 +online ' '^ +2 +online ' '^ +3 +online ' ;;
        "stele quorum status"*) prints '^leader +[123]$' '127.0.0.1:7851' '127.0.0.1:7852' '127.0.0.1:7853' ;;
        "stele topic describe orders"*) prints '^ +2 +[123] .* [123],[123],[123] ' ' PARTITION EPOCH .* ISR .* HIGH WATERMARK ' ;;
        "stele topic describe --unhealthy"*) silent ;;
        *) die "has no expectation in cluster-tests/manual/tour.sh" ;;
    esac
}

# Adds $text to $line, and succeeds if the command is then complete.
completes_line() {
    line+=$text
    [[ $text == *\\ || ($line =~ \<\<\'?END && $text != END) ]] || return 0
    line+=$'\n'
    return 1
}

# No process substitution here: it would change the page's $!.
compare_block() {
    local printed
    printed=$(<"$output")
    sed -Ef "$varying" <<<"$shown" | sed '/./,$!d' >"$work/shown"
    sed -Ef "$varying" <<<"${printed//"$PWD"//tmp/try}" | sed '/./,$!d' | diff -u "$work/shown" - ||
        line=$last die "ends a block that prints something else"
    shown=
    : >"$output"
}

walk() {
    local texts text fence='' shown='' last='' line='' newline
    mapfile -t texts <"$page"
    for text in "${texts[@]}"; do
        case $fence:$text in
            ':```sh') compare_block; fence='sh' ;;
            ':```text') fence=text newline= ;;
            *:'```') fence= ;;
            text:*) shown+=$newline$text newline=$'\n' ;;
            sh:*)
                completes_line || continue
                echo "    $line"
                eval "$line" >>"$output" 2>&1 || die "gives exit code $?"
                last=$line line= ;;
        esac
    done
    compare_block
    [ -n "$last" ] || die "runs nothing"
    [ -z "$(jobs -pr)" ] || line=$last die "leaves a process running"
    echo "tour: $page prints what it shows"
}

# The pages use fixed ports. Do not send their commands to somebody else's node.
for port in 7835 7851 7852 7853 7900 19092 19093; do
    if grep -qsE ":$(printf %04X "$port") 0+:0000 0A " /proc/net/tcp /proc/net/tcp6; then
        echo "tour: port $port is in use"
        exit 1
    fi
done
unset STELE_BOOTSTRAP STELE_PROFILE
if grep -qx '<!-- walkthrough -->' "$page"; then
    walk
    exit
fi
lines=() line=
while IFS= read -r text; do
    if completes_line; then
        lines+=("$line")
        line=
    fi
done < <(sed -n '/^<!-- tour -->$/,/^```$/p' "$page" | grep -vE '^(<!--|```|$)')
[ ${#lines[@]} -gt 0 ] || { echo "tour: $page has no tour"; exit 1; }
for line in "${lines[@]}"; do
    for skip; do [[ $line != *"$skip"* ]] || continue 2; done
    echo "    $line"
    if [[ $line == steled*"&"* ]]; then
        eval "$line" >"$work/node$((${#nodes[@]} + 1))" 2>&1
        nodes+=($!)
    else
        eval "$line" >"$output" 2>&1 || die "gives exit code $?"
    fi
    expect
done
echo "tour: ${#lines[@]} lines of $page"
