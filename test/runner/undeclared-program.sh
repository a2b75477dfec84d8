#!/bin/sh
# Takes the place of a program that the running test's part of .ci/release does not install.
echo "${0##*/} is not a dependency of this test's part: declare it in test/runner/release-parts.ts" >&2
exit 127
