#!/bin/sh
# `npm run setup`: installs the packages, and builds the Admin UI and the manual, if they are missing or
# outdated. It is a shell script because a fresh clone has only the system's Node, which may be too old for
# TypeScript. Most npm scripts run it first, so it must be fast when there is nothing to do.
set -e

# Usage: is_outdated OUTPUT INPUT...
# A missing output counts as outdated, because find then prints an error.
is_outdated() {
  output=$1
  shift
  [ -n "$(find "$@" -newer "$output" 2>&1)" ]
}

if ! [ node_modules/.package-lock.json -nt package-lock.json ]; then
  echo 'Installing what Troop needs, once: this takes half a minute …' >&2
  # SKIP_BUILD keeps `prepare` from building the whole package. Without --no-global, this command would inherit
  # the -g of `npm install -g git+<url>`.
  SKIP_BUILD=1 npm ci --no-global --no-audit --no-fund --loglevel=error > /dev/null
fi

if is_outdated dist/page/page.js src/admin/ui src/base package-lock.json; then
  npm run -s build:page
fi

if is_outdated dist/manual/licenses.txt docs src/build/manual package-lock.json; then
  npm run -s build:manual
fi
