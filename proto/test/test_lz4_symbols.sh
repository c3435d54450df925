#!/usr/bin/env bash
# Fails if an archive calls an lz4 function that the headers declare only for static linking. Debian's shared library
# exports those functions, so linking does not catch them here. Upstream's shared library hides them.
# Usage: test_lz4_symbols.sh ARCHIVE COMPILER [FLAG...]
set -euo pipefail
archive=$1
shift
public=$(printf '#include <%s>\n' lz4.h lz4hc.h lz4frame.h | "$@" -E -x c -)
used=$(nm -u "$archive" | grep -o 'LZ4\w*') || { echo "$archive calls no lz4 function" >&2; exit 1; }
status=0
for symbol in $used; do
    grep -qw "$symbol" <<<"$public" || { echo "$archive calls $symbol, which is not public lz4 API" >&2; status=1; }
done
exit $status
