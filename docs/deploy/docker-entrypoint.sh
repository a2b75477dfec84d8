#!/bin/sh
# The entry point of the image. Scripts that were written for Kong's image call it by name.
set -e

# A container ends with its first process, so `kong start` stays in the foreground.
export KONG_NGINX_DAEMON="${KONG_NGINX_DAEMON:-off}"

exec "$@"
