apiVersion: v2
name: etcd-operator
description: Runs etcd clusters from EtcdCluster resources, with fast failover, upgrades, TLS, backups and recovery.
type: application
version: 0.10.0
appVersion: v0.10.0
kubeVersion: ">=1.30.0-0"
keywords: [etcd, operator]
home: https://github.com/etcd-ts/etcd-ts
sources: [https://github.com/etcd-ts/etcd-ts]
annotations:
  artifacthub.io/category: database
  artifacthub.io/license: Apache-2.0
  artifacthub.io/operator: "true"
  artifacthub.io/operatorCapabilities: Deep Insights
  artifacthub.io/prerelease: "true"
  artifacthub.io/links: |
    - name: Manual
      url: https://github.com/etcd-ts/etcd-ts/blob/main/docs/README.md
    - name: support
      url: https://github.com/etcd-ts/etcd-ts/issues
  artifacthub.io/crds: |
    - kind: EtcdCluster
      version: v1alpha1
      name: etcdclusters.etcd-ts.dev
      displayName: EtcdCluster
      description: A cluster of etcd members.
    - kind: EtcdBackup
      version: v1alpha1
      name: etcdbackups.etcd-ts.dev
      displayName: EtcdBackup
      description: One backup of an EtcdCluster.
    - kind: EtcdBackupSchedule
      version: v1alpha1
      name: etcdbackupschedules.etcd-ts.dev
      displayName: EtcdBackupSchedule
      description: Scheduled or continuous backups of an EtcdCluster.
    - kind: EtcdUser
      version: v1alpha1
      name: etcdusers.etcd-ts.dev
      displayName: EtcdUser
      description: A user of etcd with its roles.
    - kind: EtcdRole
      version: v1alpha1
      name: etcdroles.etcd-ts.dev
      displayName: EtcdRole
      description: The keys that a role may read and write.
  artifacthub.io/crdsExamples: |
    - apiVersion: etcd-ts.dev/v1alpha1
      kind: EtcdCluster
      metadata: { name: main }
      spec:
        size: 3
        storageSpec: { volumeSizeRequest: 8Gi }
        tls: { peer: {}, client: {} }
        auth: { enabled: true }
