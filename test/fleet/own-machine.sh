#!/bin/sh
# Runs node with a network, mounts and process ids of its own: nothing that a fleet sends can leave
# loopback, and all its processes end with it. Needs root.
export FLEET_OWN_MACHINE=1
exec unshare --net --mount --pid --fork --kill-child --mount-proc node "$@"
