# One cluster for the control planes red and blue: docs/guides/tenants.md.
# Fill in the bucket, and create two Secrets:
#   backup-store  AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY
#   backup-keys   `recipients` and `identity`, the public and the private key of age
# Blue's kube-apiserver mounts the Secret shared-blue-connection, and has these flags too:
#   --etcd-prefix=/blue
#   --etcd-compaction-interval=0
apiVersion: etcd-ts.dev/v1alpha1
kind: EtcdCluster
metadata: { name: shared }
spec:
  size: 3
  storageSpec:
    volumeSizeRequest: 8Gi # gives a quota of 3.6 GiB, of which half stays free for the history
  podTemplate:
    spec:
      resources:
        requests: { cpu: 250m, memory: 1Gi }
        limits: { memory: 1Gi }
  tls:
    peer: {}
    client: { clientCertAuth: true }
  auth: { enabled: true }
  quotas:
    - { prefix: /red/, size: 500Mi }
    - { prefix: /blue/, size: 500Mi }
  maintenance:
    compaction: { keepWithin: 5m } # only root may compact, so the API servers cannot
  etcdOptions: [--watch-progress-notify-interval=5s] # keeps the caches of quiet resources current
---
apiVersion: etcd-ts.dev/v1alpha1
kind: EtcdRole
metadata: { name: red }
spec:
  clusterRef: shared
  permissions: [{ prefix: /red/, access: ReadWrite }]
---
apiVersion: etcd-ts.dev/v1alpha1
kind: EtcdUser
metadata: { name: red }
spec: { clusterRef: shared, roles: [red] }
---
apiVersion: etcd-ts.dev/v1alpha1
kind: EtcdRole
metadata: { name: blue }
spec:
  clusterRef: shared
  permissions: [{ prefix: /blue/, access: ReadWrite }]
---
apiVersion: etcd-ts.dev/v1alpha1
kind: EtcdUser
metadata: { name: blue }
spec: { clusterRef: shared, roles: [blue] }
---
apiVersion: etcd-ts.dev/v1alpha1
kind: EtcdBackupSchedule
metadata: { name: shared }
spec:
  clusterRef: shared
  schedule: "0 3 * * *"
  continuous: {} # lets a rewind reach any time, also before the last compaction
  template:
    destination:
      s3: { bucket: fill-in, region: fill-in }
      prefix: shared
      secretRef: { name: backup-store }
    encryption:
      recipientsSecretRef: { name: backup-keys }
    retention: { keep: 7 }
