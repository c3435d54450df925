#!/usr/bin/env bash
# The web console: its API and access rules, and its pages in headless Chromium.
#   test_console.sh [DIRECTORY OF THE PROGRAMS]
here=$(dirname "${BASH_SOURCE[0]}")
"$here/../chaos/python.sh" "$here/../console/test_api.py" "$@" &&
    exec "$here/../chaos/python.sh" "$here/../console/test_pages.py" "$@"
