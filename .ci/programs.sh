# Installs the third-party programs that tests use. .ci/run and .ci/release read this file in the root of the checkout.
# Elsewhere a test is skipped if its program is missing. Here only tests of the files in ../shared may be skipped.
export TEST_SKIPS=none

# Programs that Debian 12 lacks go here. `npm run setup` replaces node_modules, so it has to come first.
programs=$PWD/node_modules/.cache/programs

# Installs those of these packages that are missing.
install_with_apt() {
  local package missing=()
  for package in "$@"; do
    [ "$(dpkg-query -W -f '${db:Status-Status}' "$package" 2> /dev/null)" = installed ] || missing+=("$package")
  done
  [ "${#missing[@]}" -gt 0 ] || return 0
  apt-get update -qq
  DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${missing[@]}"
}

# Builds modules of test/clients/programs, so that no test shares the cores with the compiler or the linker.
build_with_go() {
  local module
  for module in "$@"; do go_build "$module" "$programs/go/$module"; done
}

# Usage: go_build MODULE OUTPUT
# The flags must equal those in test/support/programs/go-program.ts, or the tests compile everything again.
go_build() {
  CGO_ENABLED=0 go build -C "test/clients/programs/$1" -buildvcs=false '-gcflags=all=-l -dwarf=false' -ldflags=-w -o "$2"
}

# Runs commands at the same time, since each alone would leave a core idle. Fails if one of them fails.
at_once() {
  local command pid pids=() code=0
  for command in "$@"; do
    eval "$command" &
    pids+=($!)
  done
  for pid in "${pids[@]}"; do wait "$pid" || code=$?; done
  return "$code"
}
