# A cluster that comes back from this file and its bucket: docs/guides/lost-site.md.
# Fill in the bucket (twice) and the name under which clients reach it. Keep these Secrets outside the site:
#   backup-store      AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY
#   backup-keys       `recipients` and `identity`, the public and the private key of age
#   client-authority  tls.crt and tls.key of the CA that clients trust
apiVersion: etcd-ts.dev/v1alpha1
kind: EtcdCluster
metadata: { name: main }
spec:
  size: 3
  storageSpec: { volumeSizeRequest: 8Gi }
  bootstrap:
    restore: # the very first start needs one command, which the status gives
      destination:
        s3: { bucket: fill-in, region: fill-in }
        prefix: main
        secretRef: { name: backup-store }
      identitySecretRef: { name: backup-keys }
  service: { type: NodePort, nodePort: 32379 }
  tls:
    peer: {}
    client:
      clientCertAuth: true
      auto: { authoritySecret: client-authority }
      extraNames: [etcd.example.com]
  auth: { enabled: true }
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
metadata: { name: app } # its certificate is in the Secret main-app-connection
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
  continuous: {}
  template:
    destination:
      s3: { bucket: fill-in, region: fill-in }
      prefix: main
      secretRef: { name: backup-store }
    encryption:
      recipientsSecretRef: { name: backup-keys }
    retention: { keep: 7 }
