#!/usr/bin/env bash
# The examples of client/examples, and those of each release with its own header, on today's shared library.
#   test_examples.sh [DIRECTORY OF THE PROGRAMS]
here=$(dirname "${BASH_SOURCE[0]}")
exec "$here/../chaos/python.sh" "$here/test_examples.py" "$@"
