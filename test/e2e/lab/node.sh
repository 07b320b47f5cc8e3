#!/bin/bash
# node.sh NAME COMMAND: does to a worker (node1 to node9) what happens to machines.
#   kill                    power loss: no FIN, no RST, every process ends; the disk stays
#   destroy                 the same, and the disk is gone with its local volumes
#   start                   boots with its disk, or as a new node if it has none
#   freeze, thaw            every process stands still; the kernel still answers
#   cut                     all its packets are dropped, in both directions
#   cut-from-api            only those to and from the API server
#   cut-from-peers [NODE…]  only those to and from these workers and their pods (default: all)
#   heal                    ends all its cuts
#   exec COMMAND…           runs a command in its namespaces (also for `lab`)
set -euo pipefail
. "$(dirname "$0")/env.sh"
. "$HERE/machine.sh"
fail() { echo "$*" >&2; exit 2; }
usage() { fail "$(sed -n '2,/^set /s/^# //p' "$0")"; }
[ $# -ge 2 ] || usage
select_node "$1"; command=$2; shift 2
[ "$command" = exec ] || [ "$NODE" != lab ] || fail "lab is the control plane: up.sh and down.sh start and end it"
[ "$command" = exec ] || has_workers || fail "no lab with workers in $STATE: K8S_NODES=3 up.sh"

# Packets are dropped in the switch, so that the sender learns nothing.
drop() { # match of what the node sends, match of what it is sent
  ip netns exec "$SWITCH" nft -f - <<END
table bridge $NODE {
  chain from { type filter hook prerouting priority 0; iifname "$NODE" $1 drop; }
  chain to { type filter hook postrouting priority 0; oifname "$NODE" $2 drop; }
}
END
}
addresses_of() { (for peer; do select_node "$peer" || exit; printf '%s, %s, ' "$ADDRESS" "$PODS"; done); }

case $command in
  kill) power_off ;;
  destroy) power_off; rm -rf "$DISK" ;;
  start)
    ! node_runs || fail "$NODE runs already"
    power_off   # whatever a start that failed has left
    mkdir -p "$DISK"
    make_netns
    plug_in eth0 "$ADDRESS"
    ip -n "$NODE_NETNS" route add "$LAB_CIDR" via "$GATEWAY_IP"
    boot ;;
  freeze) freezer FROZEN ;;
  thaw) freezer THAWED ;;
  cut) drop 'ether type ip' 'ether type ip' ;;
  cut-from-api)
    drop "ip daddr $NODE_IP tcp dport 6443" "ip saddr $NODE_IP tcp sport 6443"
    drop "ip saddr $ADDRESS tcp sport 10250" "ip daddr $ADDRESS tcp dport 10250" ;;
  cut-from-peers)
    [ $# -gt 0 ] || set -- $(printf '%s\n' node{1..9} | grep -vx "$NODE")
    peers=$(addresses_of "$@")
    drop "ip daddr { $peers }" "ip saddr { $peers }" ;;
  heal) ip netns exec "$SWITCH" nft "add table bridge $NODE; delete table bridge $NODE" ;;
  exec)
    node_runs || fail "$NODE does not run"
    CONTAINERD_ADDRESS=$DISK/containerd.sock exec nsenter -t "$(<"$DISK/init")" -n -m -p -- "$@" ;;
  *) usage ;;
esac
