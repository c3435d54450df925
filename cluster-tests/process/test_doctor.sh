#!/usr/bin/env bash
# stele doctor names the faults of real clusters, and the commands that it prints fix them.
#   test_doctor.sh [DIRECTORY OF THE PROGRAMS]
here=$(dirname "${BASH_SOURCE[0]}")
exec "$here/../chaos/python.sh" "$here/doctor.py" "$@"
