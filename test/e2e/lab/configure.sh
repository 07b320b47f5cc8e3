#!/bin/bash
# configure.sh NAME: writes the folders and configuration files of a new node; run by boot only.
set -euo pipefail
. "$(dirname "$0")/env.sh"
. "$STATE/settings"
select_node "$1"
mkdir -p "$DISK"/{log,kubelet/plugins_registry,containerd,cni,volumes,loaded}

cat >"$DISK/containerd.toml" <<END
version = 3
root = "$DISK/containerd/root"
state = "$DISK/containerd/state"
disabled_plugins = ["io.containerd.nri.v1.nri"]
[grpc]
  address = "$DISK/containerd.sock"
[plugins.'io.containerd.cri.v1.images'.pinned_images]
  sandbox = "localhost/pause:1"
[plugins.'io.containerd.cri.v1.runtime']
  netns_mounts_under_state_dir = true
  restrict_oom_score_adj = true   # root in a sandbox may lack CAP_SYS_RESOURCE
  [plugins.'io.containerd.cri.v1.runtime'.containerd.runtimes.runc]
    runtime_type = "io.containerd.runc.v2"
    [plugins.'io.containerd.cri.v1.runtime'.containerd.runtimes.runc.options]
      SystemdCgroup = false
  [plugins.'io.containerd.cri.v1.runtime'.cni]
    bin_dirs = ["$BIN"]
    conf_dir = "$DISK/cni"
    use_internal_loopback = true
END
cat >"$DISK/cni/lab.conflist" <<END
{ "cniVersion": "1.0.0", "name": "lab", "plugins": [
  { "type": "bridge", "bridge": "cni0", "isGateway": true, "hairpinMode": true,
    "ipam": { "type": "host-local", "dataDir": "$DISK/cni/leases",
      "ranges": [[{ "subnet": "$PODS" }]], "routes": [{ "dst": "$ANYWHERE" }] } } ] }
END
: >"$DISK/resolv.conf"
cat >"$DISK/kubelet.yaml" <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
address: "$ADDRESS"
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
containerRuntimeEndpoint: unix://$DISK/containerd.sock
cgroupDriver: cgroupfs
cgroupRoot: "$CGROUP"
nodeLeaseDurationSeconds: $((NODE_GRACE * 4 / 5))
syncFrequency: ${SYNC}s
failCgroupV1: false
failSwapOn: false
oomScoreAdj: 0
clusterDNS: ["$NODE_IP"]
clusterDomain: $DOMAIN
resolvConf: $DISK/resolv.conf
podLogsDir: $DISK/log/pods
volumePluginDir: $DISK/kubelet/plugins
evictionHard: {memory.available: 100Mi, nodefs.available: 1%, nodefs.inodesFree: 1%, imagefs.available: 1%}
imageGCHighThresholdPercent: 100
END
cat >"$DISK/kube-proxy.yaml" <<END
apiVersion: kubeproxy.config.k8s.io/v1alpha1
kind: KubeProxyConfiguration
mode: nftables
clusterCIDR: "$POD_CIDR"
clientConnection: {kubeconfig: $STATE/admin.kubeconfig}
oomScoreAdj: 0
conntrack: {maxPerCore: 0, tcpEstablishedTimeout: 0s, tcpCloseWaitTimeout: 0s}
END
[[ $KUBE_MODULE != 1.30.* ]] || echo 'featureGates: {NFTablesProxyMode: true}' >>"$DISK/kube-proxy.yaml"
