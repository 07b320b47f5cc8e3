apiVersion: v2
name: etcd-operator
description: Runs etcd clusters from EtcdCluster resources, with fast failover, upgrades, TLS, backups and recovery.
type: application
version: 0.9.0
appVersion: v0.9.0
kubeVersion: ">=1.30.0-0"
keywords: [etcd, operator]
home: https://github.com/etcd-ts/etcd-ts
sources: [https://github.com/etcd-ts/etcd-ts]
