#!/usr/bin/env bash
# A test notices each guard that is switched off (mutations.txt).
#   test_mutations.sh [--quick] [--only GUARD] [DIR]      DIR: where the programs are (build/dev/bin)
exec "$(dirname "${BASH_SOURCE[0]}")/mutations.py" "$@"
