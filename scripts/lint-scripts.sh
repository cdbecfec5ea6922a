#!/usr/bin/env bash
# Runs Debian's ESLint on the modules of the web UI, ShellCheck on the shell scripts, and Pyflakes on the Python programs. It leaves out the
# files that scripts/unlinted lists, so a new file is checked without being named anywhere.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

# linted PATTERN DIRECTORY...: lists the files with such a name that are not left out.
linted() { find "${@:2}" -name "$1" | sort | grep -vxFf scripts/unlinted; }

mapfile -t modules < <(linted '*.js' httpapi/ui)
mapfile -t shell_scripts < <(linted '*.sh' scripts packaging examples test)
mapfile -t python_programs < <(linted '*.py' scripts packaging examples test)

status=0

# A Node.js that is not Debian's does not look for Debian's modules by itself.
NODE_PATH=/usr/share/nodejs /usr/bin/eslint --no-eslintrc --config scripts/eslint.json --format unix "${modules[@]}" || status=1
shellcheck --external-sources "${shell_scripts[@]}" || status=1
pyflakes3 "${python_programs[@]}" || status=1
exit $status
