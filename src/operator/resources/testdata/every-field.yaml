apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-main-0-0
  namespace: db
  labels:
    app.kubernetes.io/name: etcd
    app.kubernetes.io/instance: main
    app.kubernetes.io/managed-by: etcd-ts-operator
    etcd-ts.dev/cluster: main
    etcd-ts.dev/cluster-uid: uid-main
    etcd-ts.dev/member: main-0
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    argocd.argoproj.io/compare-options: IgnoreExtraneous
  ownerReferences:
    - apiVersion: etcd-ts.dev/v1alpha1
      kind: EtcdCluster
      name: main
      uid: uid-main
      controller: true
      blockOwnerDeletion: true
spec:
  accessModes:
    - ReadWriteOnce
  storageClassName: fast
  resources:
    requests:
      storage: 20Gi
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: main-0
  namespace: db
  labels:
    app.kubernetes.io/name: etcd
    app.kubernetes.io/instance: main
    app.kubernetes.io/managed-by: etcd-ts-operator
    etcd-ts.dev/cluster: main
    etcd-ts.dev/cluster-uid: uid-main
    etcd-ts.dev/member: main-0
  annotations:
    etcd-ts.dev/template-hash: f6b22ff8ed33a83b
    etcd-ts.dev/template: '{"image":"registry.example/other:v0.9.1","etcdOptions":["--heartbeat-interval=50","--election-timeout=500"],"podTemplate":{"metadata":{"labels":{"team":"infra"},"annotations":{"note":"x"}},"spec":{"affinity":{"podAntiAffinity":{}},"nodeSelector":{"disk":"nvme"},"tolerations":[{"key":"dedicated","operator":"Exists"}],"topologySpreadConstraints":[],"resources":{"limits":{"memory":"1Gi"}},"priorityClassName":"system-cluster-critical","schedulerName":"other","imagePullSecrets":[{"name":"pull"}],"imagePullPolicy":"Never","securityContext":{"runAsUser":1000,"fsGroup":1000}}}}'
    etcd-ts.dev/peer-url: http://main-0-0.main-peer.db.svc:2380
    etcd-ts.dev/client-url: http://main-0-0.main-peer.db.svc:2379
    etcd-ts.dev/ordinal: "0"
    etcd-ts.dev/initial-cluster: main-0=http://main-0-0.main-peer.db.svc:2380,main-1=http://main-1-0.main-peer.db.svc:2380,main-2=http://main-2-0.main-peer.db.svc:2380
    etcd-ts.dev/initial-cluster-state: new
    etcd-ts.dev/initial-cluster-token: uid-main
    etcd-ts.dev/volume-id: disk-main-0
    etcd-ts.dev/image: registry.example/other:v0.9.1
    etcd-ts.dev/command-hash: 8b349f96baad1e84
  ownerReferences:
    - apiVersion: etcd-ts.dev/v1alpha1
      kind: EtcdCluster
      name: main
      uid: uid-main
      controller: true
      blockOwnerDeletion: true
spec:
  replicas: 1
  serviceName: main-peer
  podManagementPolicy: Parallel
  updateStrategy:
    type: OnDelete
  revisionHistoryLimit: 3
  selector:
    matchLabels:
      etcd-ts.dev/cluster: main
      etcd-ts.dev/member: main-0
  template:
    metadata:
      labels:
        team: infra
        app.kubernetes.io/name: etcd
        app.kubernetes.io/instance: main
        app.kubernetes.io/managed-by: etcd-ts-operator
        etcd-ts.dev/cluster: main
        etcd-ts.dev/cluster-uid: uid-main
        etcd-ts.dev/member: main-0
      annotations:
        note: x
        etcd-ts.dev/template-hash: f6b22ff8ed33a83b
        etcd-ts.dev/initial-cluster-state: new
    spec:
      affinity:
        podAntiAffinity: {}
      nodeSelector:
        disk: nvme
      tolerations:
        - key: dedicated
          operator: Exists
      priorityClassName: system-cluster-critical
      schedulerName: other
      imagePullSecrets:
        - name: pull
      topologySpreadConstraints: []
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 65532
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      terminationGracePeriodSeconds: 30
      containers:
        - name: etcd
          image: registry.example/other:v0.9.1
          imagePullPolicy: Never
          command:
            - etcd-ts
            - server
          args:
            - --heartbeat-interval=50
            - --election-timeout=500
            - --name=main-0
            - --data-dir=/var/lib/etcd/data
            - --listen-peer-urls=http://0.0.0.0:2380
            - --listen-client-urls=http://0.0.0.0:2379
            - --listen-metrics-urls=http://0.0.0.0:2381
            - --initial-advertise-peer-urls=http://main-0-0.main-peer.db.svc:2380
            - --advertise-client-urls=http://main-0-0.main-peer.db.svc:2379
            - --initial-cluster=main-0=http://main-0-0.main-peer.db.svc:2380,main-1=http://main-1-0.main-peer.db.svc:2380,main-2=http://main-2-0.main-peer.db.svc:2380
            - --initial-cluster-state=$(INITIAL_CLUSTER_STATE)
            - --initial-cluster-token=uid-main
          env:
            - name: INITIAL_CLUSTER_STATE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.annotations['etcd-ts.dev/initial-cluster-state']
            - name: ETCDTS_USER_AGENT
              value: etcd-ts-tools
            - name: ETCDTS_FAST_FAILOVER
              value: "true"
            - name: ETCDTS_SHUTDOWN_DELAY
              value: 3s
            - name: ETCDTS_READYZ_TIMEOUT
              value: 900ms
            - name: ETCDTS_DRAIN_WHEN_UNHEALTHY
              value: "true"
            - name: ETCDTS_COMPARE_MEMBERS_TIME
              value: 24h
            - name: ETCDTS_PREFIX_QUOTA_FILE
              value: /etc/etcd-ts/quotas/prefix-quotas.json
          ports:
            - name: client
              containerPort: 2379
              protocol: TCP
            - name: peer
              containerPort: 2380
              protocol: TCP
            - name: metrics
              containerPort: 2381
              protocol: TCP
          resources:
            limits:
              memory: 1Gi
          startupProbe:
            httpGet:
              path: /readyz?exclude=linearizable_read&exclude=non_learner
              port: metrics
            periodSeconds: 1
            timeoutSeconds: 5
            failureThreshold: 600
          readinessProbe:
            httpGet:
              path: /readyz
              port: metrics
            periodSeconds: 1
            timeoutSeconds: 2
            failureThreshold: 2
            successThreshold: 1
          livenessProbe:
            httpGet:
              path: /livez
              port: metrics
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop:
                - ALL
          terminationMessagePolicy: FallbackToLogsOnError
          volumeMounts:
            - name: data
              mountPath: /var/lib/etcd
            - name: etcd-ts-quotas
              mountPath: /etc/etcd-ts/quotas
              readOnly: true
      volumes:
        - name: data
          persistentVolumeClaim:
            claimName: data-main-0-0
        - name: etcd-ts-quotas
          configMap:
            name: main-quotas
            optional: true
