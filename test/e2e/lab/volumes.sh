#!/bin/bash
# The provisioner lab.example/volumes, started by inside.sh only. A claim for which the scheduler chose
# a node (class `local`) gets a folder on that node's disk; any other, one that every node reaches.
set -uo pipefail
. "$(dirname "$0")/env.sh"

watch() { # resource, JSONPath of one line, function that is given the line's words
  while :; do
    kubectl get "$1" --all-namespaces --watch --output-watch-events -o "jsonpath={.type} $2{'\n'}" |
      while read -r event words; do [ "$event" = DELETED ] || "$3" $words; done
    sleep 1
  done
}

provide() { # phase, namespace, name, uid, size, access mode, class, provisioner, chosen node
  [ "$1/${8:-}" = Pending/lab.example/volumes ] || return
  local volume=pvc-$4 folder source
  if [ -z "${9:-}" ]; then
    folder=$STATE/volumes/$volume source="hostPath: {path: $folder, type: Directory}"
  else
    select_node "$9" && [ -d "$DISK/volumes" ] || return
    folder=$DISK/volumes/$volume source="local: {path: $folder}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [$9]}]}]}}"
  fi
  mkdir -m 777 "$folder" 2>/dev/null || return   # once only; open to all, since a hostPath knows no fsGroup
  kubectl create -f - <<END || rmdir "$folder"
apiVersion: v1
kind: PersistentVolume
metadata: {name: $volume, annotations: {pv.kubernetes.io/provisioned-by: lab.example/volumes}}
spec:
  storageClassName: $7
  capacity: {storage: "$5"}
  accessModes: [$6]
  persistentVolumeReclaimPolicy: Delete
  claimRef: {namespace: "$2", name: "$3", uid: $4}
  $source
END
}

reclaim() { # name, phase, policy, provisioner
  [ "${*:2}" = "Released Delete lab.example/volumes" ] || return
  rm -rf "$STATE/volumes/$1" "$STATE"/nodes/*/volumes/"$1"
  kubectl delete pv "$1" --wait=false --ignore-not-found
}

watch pvc '{.object.status.phase} {.object.metadata.namespace} {.object.metadata.name} {.object.metadata.uid} {.object.spec.resources.requests.storage} {.object.spec.accessModes[0]} {.object.spec.storageClassName} {.object.metadata.annotations.volume\.kubernetes\.io/storage-provisioner} {.object.metadata.annotations.volume\.kubernetes\.io/selected-node}' provide &
watch pv '{.object.metadata.name} {.object.status.phase} {.object.spec.persistentVolumeReclaimPolicy} {.object.metadata.annotations.pv\.kubernetes\.io/provisioned-by}' reclaim
