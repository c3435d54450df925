#!/usr/bin/env bash
# Restarts nodes and workers in the planned way while healthy jobs run. No job may fail or get a dead letter.
#   healthy_jobs.sh [DIRECTORY OF THE PROGRAMS]
here=$(dirname "${BASH_SOURCE[0]}")
exec "$here/python.sh" "$here/healthy_jobs.py" "$@"
