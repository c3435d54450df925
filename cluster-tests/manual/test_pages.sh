#!/usr/bin/env bash
# Links, source paths, invariant labels, the protocol tables and the list of mutations are current.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"
./check_pages.py
../sim/mutations.py --check-list
