#!/usr/bin/env bash
# Fails if a shell script pipes into a reader that exits before the end of its input. The writer then dies of SIGPIPE,
# depending on timing, and under `set -o pipefail` the pipeline fails. To allow it, end the line with `# early reader`.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

# Not after `||`, and also when the reader starts the next line.
pipe='(?<!\|)\|&?\s*'
grep_quiet='grep( +-\w+)* +(-[a-zA-Z]*[qm]|--quiet|--max-count)'
head_first='head\b(?! -n -)'
awk_exit="awk [^'|]*'((?!END)[^'])*\\bexit\\b"
sed_quit="sed( -n)? +['\"]?[^ |]*[0-9/;]q\\b"

status=0
# shellcheck disable=SC2016 # The variables are Perl's.
git ls-files -z --cached --others --exclude-standard '*.sh' .ci/run |
    PATTERN="$pipe($grep_quiet|$head_first|$awk_exit|$sed_quit)(?!.*# early reader)" xargs -0 perl -0777 -ne '
        while (/$ENV{PATTERN}/g) { printf "%s:%d: %s\n", $ARGV, 1 + (substr($_, 0, $+[0]) =~ tr/\n//), $1; $found = 1 }
        END { $? = 1 if $found }' || status=1
[ $status -eq 0 ] || echo "error: these readers exit early; write 'grep PATTERN >/dev/null' or 'sed -n 1p' instead"
exit $status
