#!/bin/bash
# Runs in the test machine, and executes the scripts that guest.ts sends over a serial port, several at a time.
# A request has the fields id and script. Its response has id, exit code, stdout and stderr. Each field ends with a
# null byte. The agent prefers builtins, since starting a program takes a tenth of a second under emulation.
port=/dev/virtio-ports/agent

execute() {
  local files=/run/agent/$1
  (set -e -o pipefail; eval "$2") > "$files.out" 2> "$files.err" < /dev/null 3>&-
  local code=$?
  # A long response takes several writes, which must not mix with those of another.
  { flock 4; printf '%s\0' "$1" "$code" "$(< "$files.out")" "$(< "$files.err")" >&3; } 4> /run/agent/lock
}

mkdir /run/agent
cd /root
udevadm wait "$port"
exec 3<> "$port"
printf '%s\0' ready 0 '' '' >&3
while read -r -d '' id && IFS= read -r -d '' script; do execute "$id" "$script" & done <&3
