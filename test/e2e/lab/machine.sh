# shellcheck shell=bash
# What can be done to the selected node (select_node of env.sh); sourced by the other scripts.

route_pods() { # network namespace: the way to the pods of each other worker
  local n
  for n in {1..9}; do
    [ "$1" = "$NETNS-node$n" ] || echo "route add $(subnet $((64 + n))).0/24 via $(subnet 1).$n"
  done | ip -n "$1" -batch -
}

plug_in() { # link, address: a cable from the node to the switch, whose port has the node's name
  ip -n "$SWITCH" link add "$NODE" type veth peer name "$1" netns "$NODE_NETNS" address "02:00:00:00:00:$(printf %02x "${2##*.}")"
  ip -n "$SWITCH" link set "$NODE" master switch up
  ip -n "$NODE_NETNS" addr add "$2/24" dev "$1"
  ip -n "$NODE_NETNS" link set "$1" up
  route_pods "$NODE_NETNS"
}

make_netns() {
  ip netns add "$NODE_NETNS"
  ip -n "$NODE_NETNS" link set lo up
  ip netns exec "$NODE_NETNS" sysctl -qw net.ipv4.ip_forward=1 net.bridge.bridge-nf-call-iptables=1
  [[ $ADDRESS != *:* ]] || ip netns exec "$NODE_NETNS" sysctl -qw net.ipv6.conf.all.forwarding=1 \
    net.bridge.bridge-nf-call-ip6tables=1 net.ipv6.conf.default.accept_dad=0
}

# inside.sh is process 1 of the node's namespaces, and when it dies all die.
boot() {
  local i controller
  [ -e "$DISK/kubelet.yaml" ] || "$HERE/configure.sh" "$NODE"
  rm -rf "$DISK/started" "$DISK/containerd/state"   # what a machine keeps in /run
  for controller in /sys/fs/cgroup/*/; do mkdir -p "$controller$CGROUP"; done
  # Each thread outside weighs 1024. On a busy machine a node's pods need more than one such share.
  echo 8192 >"/sys/fs/cgroup/cpu$CGROUP/cpu.shares"
  nsenter --net="/run/netns/$NODE_NETNS" setsid unshare --pid --fork --kill-child --mount-proc \
    "$HERE/inside.sh" "$NODE" </dev/null >>"$DISK/log/inside.log" 2>&1 &
  echo $! >"$DISK/pid"
  disown
  for ((i = 0; ; i++)); do
    [ -e "$DISK/started" ] && break
    if ! kill -0 "$(<"$DISK/pid")" 2>/dev/null || [ $i -ge 1500 ]; then
      echo "$NODE did not start; see $DISK/log" >&2; tail -5 "$DISK/log/inside.log" >&2; return 1
    fi
    sleep 0.2
  done
  pgrep -P "$(<"$DISK/pid")" >"$DISK/init"   # for nsenter -t: process 1 of the namespaces
}

freezer() { echo "$1" >"/sys/fs/cgroup/freezer$CGROUP/freezer.state"; }   # FROZEN or THAWED

# The cable goes first, so that no FIN or RST tells the others. Then the one recorded process is
# killed, and the kernel ends its pid namespace and mounts. Only the disk stays.
power_off() {
  local pid init p i controller
  [ "$NODE" = lab ] || ip -n "$SWITCH" link set "$NODE" down 2>/dev/null || true
  if node_runs; then
    pid=$(<"$DISK/pid") init=$(pgrep -P "$pid" || true)
    kill -9 "$pid"
    [ "$NODE" = lab ] || freezer THAWED   # a frozen process cannot end
    for p in $pid $init; do while kill -0 "$p" 2>/dev/null; do sleep 0.1; done; done
  fi
  rm -f "$DISK/pid" "$DISK/init"
  ip -n "$SWITCH" link del "$NODE" 2>/dev/null || true
  ip netns del "$NODE_NETNS" 2>/dev/null || true
  for controller in /sys/fs/cgroup/*; do
    for ((i = 0; i < 50; i++)); do
      [ -d "$controller$CGROUP" ] || break
      find "$controller$CGROUP" -depth -type d -exec rmdir {} + 2>/dev/null || sleep 0.1
    done
  done
}

load_images() { # those of image.sh that the node does not have yet, the oldest first
  local archive
  for archive in "$STATE"/images/*.tar; do
    [ -e "$archive" ] && [ ! -e "$DISK/loaded/${archive##*/}" ] || continue
    CONTAINERD_SUPPRESS_DEPRECATION_WARNINGS=1 ctr -a "$DISK/containerd.sock" -n k8s.io images import "$archive" >/dev/null || return
    : >"$DISK/loaded/${archive##*/}"
  done
}
