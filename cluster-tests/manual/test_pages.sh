#!/usr/bin/env bash
# Links, source paths, invariant labels and the protocol tables in README.md and docs/ are current.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"
./check_pages.py
