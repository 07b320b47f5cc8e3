#!/bin/bash
# Ends the cluster of this K8S_LAB_ID and no other: its processes, network, cgroups and files.
set -euo pipefail
. "$(dirname "$0")/env.sh"
. "$HERE/machine.sh"
ip link del $LINK 2>/dev/null || true
for name in $(workers) lab; do select_node "$name"; power_off; done
ip netns del $SWITCH 2>/dev/null || true
rm -rf "$STATE"
echo "down in $SECONDS s"
