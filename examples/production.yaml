# A cluster for production: docs/guides/production.md. Fill in the bucket (twice), and create two Secrets:
#   kubectl create secret generic backup-store --from-literal=AWS_ACCESS_KEY_ID=… --from-literal=AWS_SECRET_ACCESS_KEY=…
#   age-keygen -o backup.key     # keep it outside Kubernetes: nothing can be restored without it
#   kubectl create secret generic backup-recipients --from-literal=recipients="$(age-keygen -y backup.key)"
# Applications mount the Secret main-app-connection.
apiVersion: etcd-ts.dev/v1alpha1
kind: EtcdCluster
metadata: { name: main }
spec:
  size: 3
  version: v0.10.0
  deletionProtection: true
  bootstrap: # the same file rebuilds a lost site: docs/guides/lost-site.md
    restore: # the very first start needs one command, which the status gives
      destination:
        s3: { bucket: fill-in, region: fill-in }
        prefix: main
        secretRef: { name: backup-store }
      identitySecretRef: { name: backup-identity } # has backup.key; create it only for a restore
      resources:
        requests: { cpu: 50m, memory: 256Mi }
        limits: { cpu: 1, memory: 1Gi }
  storageSpec:
    volumeSizeRequest: 8Gi # gives a quota of 3.6 GiB, so that the store fits twice
  podTemplate:
    spec:
      resources:
        requests: { cpu: 250m, memory: 1Gi }
        limits: { cpu: 2, memory: 1Gi } # the CPU limit is only for a quota that demands one
  tls:
    peer: {}
    client: { clientCertAuth: true }
  auth: { enabled: true }
  maintenance:
    compaction: { keepWithin: 1h } # with users, only root may compact: docs/guides/control-plane.md
  monitoring: {} # add the labels that your Prometheus selects by
  # networkPolicy: { egress: {} } # for a default-deny namespace: docs/guides/network-policies.md
---
apiVersion: etcd-ts.dev/v1alpha1
kind: EtcdRole
metadata: { name: app }
spec:
  clusterRef: main
  permissions:
    - { prefix: /app/, access: ReadWrite }
---
apiVersion: etcd-ts.dev/v1alpha1
kind: EtcdUser
metadata: { name: app } # without a password it logs in with a certificate of its own
spec:
  clusterRef: main
  roles: [app]
---
apiVersion: etcd-ts.dev/v1alpha1
kind: EtcdBackupSchedule
metadata: { name: main }
spec:
  clusterRef: main
  schedule: "0 3 * * *"
  immediate: true # may run before the users exist: once they are Ready, run `kubectl etcd backup main`
  continuous: {} # every change too, so that a restore can reach any revision or time
  template:
    destination:
      s3: { bucket: fill-in, region: fill-in }
      prefix: main
      secretRef: { name: backup-store }
    encryption:
      recipientsSecretRef: { name: backup-recipients }
    retention: { keep: 7, keepWithin: 14d }
    resources: # of each backup's pod, and of the continuous backup's
      requests: { cpu: 50m, memory: 256Mi }
      limits: { cpu: 1, memory: 1Gi }
