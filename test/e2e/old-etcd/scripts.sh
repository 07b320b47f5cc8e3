#!/bin/sh
# What the start script, the preStop hook and the pre-upgrade Job of a chart like Bitnami's do to a
# cluster: scripts [leave|expel].
pods=$(echo "$ETCD_INITIAL_CLUSTER" | sed 's/[^,=]*=//g; s/:2380/:2379/g')
ctl() { etcdctl --endpoints "$pods" --user "root:$ETCD_ROOT_PASSWORD" "$@"; }
own() { grep -F "$ETCD_INITIAL_ADVERTISE_PEER_URLS" | cut -d, -f1; }

case ${1:-} in
  leave) ctl member remove "$(ctl member list | own)" && touch /volume/member_removal.log ;;
  expel) ctl member list | grep -v ', old-[0-9],' | while IFS=, read -r id _; do ctl member remove "$id"; done ;;
  *)
    # A pod whose member was removed empties its volume and adds itself as a voter.
    if [ -d "$ETCD_DATA_DIR/member" ] && [ "$pods" != "${pods#*,}" ] && list=$(ctl member list) &&
      { [ -e /volume/member_removal.log ] || [ -z "$(echo "$list" | own)" ]; }; then
      rm -rf "$ETCD_DATA_DIR" /volume/member_removal.log
      eval "$(ctl member add "$ETCD_NAME" --peer-urls "$ETCD_INITIAL_ADVERTISE_PEER_URLS" | grep ^ETCD_)"
    fi
    exec etcd
    ;;
esac
