#!/usr/bin/env bash
# Disks are cloned and rolled back, objects vanish, and the operator waits for the backup.
#   test_backup_writers.sh [DIRECTORY OF THE PROGRAMS]
here=$(dirname "${BASH_SOURCE[0]}")
exec "$here/../chaos/python.sh" "$here/backup_writers.py" "$@"
