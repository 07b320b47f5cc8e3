#!/usr/bin/env bash
# kind-node.sh NAME COMMAND: does to a node of kind what lab/node.sh does to one of the lab.
#   kill, start, destroy, cut, heal, exec COMMAND…   as there
#   route, unroute                                   this machine's way to the node's pods, and through
#                                                    the control plane, which never fails, to Services
# kind cannot add a node, so a destroyed one starts again without its local volumes. A cut ends with
# a kill.
set -euo pipefail
node=$1 command=$2
shift 2

inside() { docker exec "$node" "$@"; }
route() { # replace|del
  local pods services address field=IPAddress sudo=()
  pods=$(kubectl get node "$node" -o 'jsonpath={.spec.podCIDR}')
  [[ $pods != *:* ]] || field=GlobalIPv6Address
  address=$(docker inspect -f "{{.NetworkSettings.Networks.kind.$field}}" "$node")
  [ "$(id -u)" = 0 ] || sudo=(sudo -n)
  "${sudo[@]}" ip route "$1" "$pods" via "$address"
  [[ $node = *-control-plane ]] || return 0
  services=$(kubectl get configmap kubeadm-config -n kube-system -o 'jsonpath={.data.ClusterConfiguration}' |
    sed -n 's/^ *serviceSubnet: *//p')
  "${sudo[@]}" ip route "$1" "$services" via "$address"
}
# The raw table comes before connection tracking, and these two chains see the pods' packets too.
rules() { # -I|-D
  inside iptables -t raw "$1" PREROUTING -i eth0 -j DROP
  inside iptables -t mangle "$1" POSTROUTING -o eth0 -j DROP
}
# The cut comes first, so that no FIN or RST leaves. Its rules end with the container.
power_off() {
  rules -I
  docker kill "$node" >/dev/null
}

case $command in
  kill) power_off ;;
  destroy)
    inside rm -rf /var/local-path-provisioner
    power_off
    ;;
  start)
    docker start "$node" >/dev/null
    kubectl wait --for=create "node/$node" --timeout=120s
    kubectl wait '--for=jsonpath={.spec.podCIDR}' "node/$node" --timeout=120s
    route replace
    ;;
  cut) rules -I ;;
  heal) rules -D ;;
  exec) inside "$@" ;;
  route) route replace ;;
  unroute) route del ;;
  *) echo "kind-node.sh: no command $command" >&2; exit 2 ;;
esac
