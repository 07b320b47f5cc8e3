#!/bin/sh
# Runs node in a mount namespace of its own, where root may make one. A container that starts on this
# machine meanwhile would otherwise copy a test's mounts, and keep an unmounted disk in use.
if unshare --mount true 2>/dev/null; then exec unshare --mount node "$@"; fi
exec node "$@"
