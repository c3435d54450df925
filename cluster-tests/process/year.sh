#!/usr/bin/env bash
# Three nodes live through a year of churn, with clocks that step daily. tools/test-long.sh runs it.
#   year.sh DIRECTORY_OF_THE_PROGRAMS [--days N]
here=$(dirname "${BASH_SOURCE[0]}")
exec "$here/../chaos/python.sh" "$here/year.py" "$@"
