# The operator's image, which also contains the etcd server. Changing it does not affect existing
# clusters: each keeps its image until you set its spec.version or spec.image.
image:
  repository: ghcr.io/etcd-ts/etcd-ts
  # Default: the chart's appVersion.
  tag: ""
  # A digest (sha256:...), which is used instead of the tag.
  digest: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# The image for new clusters that set neither spec.version nor spec.image. Default: the operator's.
defaultMemberImage: ""

# Resource requests for the members of new clusters, so that they are not evicted first. A cluster's
# podTemplate or a LimitRange takes precedence. "" sets no request. Existing clusters are not changed.
defaultMemberRequests:
  cpu: 50m
  memory: 192Mi

# How many clusters may add a member at the same time. Each new member copies the whole database, so
# this limits the network load after a zone failure.
maxConcurrentCopies: 20

# Two waits for other programs, each from 1s to 5m. The first must exceed the interval at which clients
# sync their endpoints, and the second should be twice the kubelets' syncFrequency.
endpointSyncWait: 70s
secretSyncWait: 120s

# The operator's pods. One is elected to be active, and the others wait to take over.
replicas: 2

# Namespaces to watch. If empty, the operator watches all of them and gets a ClusterRole. Otherwise it
# gets a Role in each, plus the cluster-wide reads of rbac.readNodes. The lists of two Helm releases
# must not overlap.
watchNamespaces: []

# Helm releases that watch all namespaces share a Lease in this namespace, so that only one of them is
# active. "" disables that Lease, which is safe only if there is a single release.
sharedLeaseNamespace: default

# Fast failover replaces a dead etcd leader before the election timeout. false disables it for all
# clusters.
fastFailover: true

# If true, the pods of the operator and of new clusters set no user or group ID, so that the platform
# can assign them. auto means true on OpenShift, and false elsewhere. Existing clusters keep their IDs.
assignedUserIds: auto

# Merged over the security context of the operator's pod (non-root 65532, RuntimeDefault).
podSecurityContext: {}

# debug, info, warn or error.
logLevel: info

crds:
  # Installs and upgrades the CRDs with the release, and keeps them on uninstall. CRDs that were applied
  # by hand or belong to another release are not changed. If false, apply crds/ yourself.
  install: true
  # Also installs the ValidatingAdmissionPolicies that enforce spec.deletionProtection. Without
  # these the field has no effect.
  deletionProtection: true

serviceAccount:
  create: true
  # Default: the release's full name.
  name: ""
  annotations: {}

rbac:
  create: true
  # Lets the operator read Nodes and PersistentVolumes, cluster-wide. It needs that to replace members
  # on dead nodes, rebalance members, move leadership off cordoned nodes, and find the retained volumes
  # of a deleted namespace.
  readNodes: true
  # Adds the custom resources to the built-in roles view (read), edit and admin (write). Ignored if
  # watchNamespaces is set and readNodes is false, because the chart then creates no ClusterRoles.
  aggregate: true
  # Grants the permissions for spec.bootstrap.adopt. Anyone who can write an EtcdCluster can then take
  # over any etcd in its namespace. Keep it enabled while a cluster that was taken over exists.
  takeover: false

metrics:
  service:
    enabled: true
    port: 8080
    annotations: {}
  # Needs the Prometheus operator's CRDs.
  serviceMonitor:
    enabled: false
    interval: 30s
    labels: {}
  # Alerts for failed or outdated backups, and damaged stores. Prometheus must scrape the operator, as serviceMonitor does.
  prometheusRule:
    enabled: false
    labels: {}
    # Maximum age of the last good backup, for clusters with a schedule or an EtcdBackup.
    backupHours: 26
    # The runbook that alerts link to. The alert's name in lower case is appended as the anchor.
    # Default: the project's docs/monitoring.md.
    runbookUrl: ""

# A NetworkPolicy that allows the operator's own traffic in both directions, and nothing else:
# docs/guides/network-policies.md. A list replaces the default, and an empty one allows nothing.
networkPolicy:
  enabled: false
  # Sources for the metrics port, as in a rule's `from`. Default: the Prometheus operator's pods.
  metrics: null
  # Egress rules for the API server's endpoints. Default: ports 443 and 6443 of any address.
  apiServer: null
  # Egress rules for DNS. Default: ports 53 and 5353 of any address.
  dns: null

resources:
  requests:
    # With a much lower request, the operator can lose its leader election Lease on a busy node.
    cpu: 200m
    memory: 128Mi
  limits:
    # Enough for 200 clusters. Above 50 clusters, raise the memory request: docs/guides/production.md.
    memory: 512Mi

podLabels: {}
podAnnotations: {}
nodeSelector: {}
tolerations: []
affinity: {}
priorityClassName: ""

podDisruptionBudget:
  # Keeps one operator pod running during drains. Created only if there are at least two.
  enabled: true

nameOverride: ""
fullnameOverride: ""
