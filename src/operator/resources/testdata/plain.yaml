apiVersion: v1
kind: Service
metadata:
  name: main-peer
  namespace: db
  labels:
    app.kubernetes.io/name: etcd
    app.kubernetes.io/instance: main
    app.kubernetes.io/managed-by: etcd-ts-operator
    etcd-ts.dev/cluster: main
    etcd-ts.dev/cluster-uid: uid-main
  ownerReferences:
    - apiVersion: etcd-ts.dev/v1alpha1
      kind: EtcdCluster
      name: main
      uid: uid-main
      controller: true
      blockOwnerDeletion: true
spec:
  clusterIP: None
  ipFamilyPolicy: PreferDualStack
  publishNotReadyAddresses: true
  selector:
    etcd-ts.dev/cluster: main
  ports:
    - name: client
      port: 2379
      targetPort: client
      protocol: TCP
    - name: peer
      port: 2380
      targetPort: peer
      protocol: TCP
    - name: metrics
      port: 2381
      targetPort: metrics
      protocol: TCP
---
apiVersion: v1
kind: Service
metadata:
  name: main
  namespace: db
  labels:
    app.kubernetes.io/name: etcd
    app.kubernetes.io/instance: main
    app.kubernetes.io/managed-by: etcd-ts-operator
    etcd-ts.dev/cluster: main
    etcd-ts.dev/cluster-uid: uid-main
  ownerReferences:
    - apiVersion: etcd-ts.dev/v1alpha1
      kind: EtcdCluster
      name: main
      uid: uid-main
      controller: true
      blockOwnerDeletion: true
spec:
  type: ClusterIP
  ipFamilyPolicy: PreferDualStack
  selector:
    etcd-ts.dev/cluster: main
  ports:
    - name: client
      port: 2379
      targetPort: client
      protocol: TCP
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: main
  namespace: db
  labels:
    app.kubernetes.io/name: etcd
    app.kubernetes.io/instance: main
    app.kubernetes.io/managed-by: etcd-ts-operator
    etcd-ts.dev/cluster: main
    etcd-ts.dev/cluster-uid: uid-main
  ownerReferences:
    - apiVersion: etcd-ts.dev/v1alpha1
      kind: EtcdCluster
      name: main
      uid: uid-main
      controller: true
      blockOwnerDeletion: true
spec:
  minAvailable: 2
  unhealthyPodEvictionPolicy: IfHealthyBudget
  selector:
    matchLabels:
      etcd-ts.dev/cluster: main
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-main-1-0
  namespace: db
  labels:
    app.kubernetes.io/name: etcd
    app.kubernetes.io/instance: main
    app.kubernetes.io/managed-by: etcd-ts-operator
    etcd-ts.dev/cluster: main
    etcd-ts.dev/cluster-uid: uid-main
    etcd-ts.dev/member: main-1
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    argocd.argoproj.io/compare-options: IgnoreExtraneous
    etcd-ts.dev/default-class: "true"
spec:
  accessModes:
    - ReadWriteOnce
  resources:
    requests:
      storage: 8Gi
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: main-1
  namespace: db
  labels:
    app.kubernetes.io/name: etcd
    app.kubernetes.io/instance: main
    app.kubernetes.io/managed-by: etcd-ts-operator
    etcd-ts.dev/cluster: main
    etcd-ts.dev/cluster-uid: uid-main
    etcd-ts.dev/member: main-1
  annotations:
    etcd-ts.dev/template-hash: 62e19b9ab3ab3dba
    etcd-ts.dev/template: '{"image":"registry.example/etcd-ts:v0.9.0","etcdOptions":[],"podTemplate":{"metadata":{"labels":{},"annotations":{}},"spec":{}}}'
    etcd-ts.dev/peer-url: http://main-1-0.main-peer.db.svc:2380
    etcd-ts.dev/client-url: http://main-1-0.main-peer.db.svc:2379
    etcd-ts.dev/ordinal: "1"
    etcd-ts.dev/initial-cluster: main-0=http://main-0-0.main-peer.db.svc:2380,main-1=http://main-1-0.main-peer.db.svc:2380,main-2=http://main-2-0.main-peer.db.svc:2380
    etcd-ts.dev/initial-cluster-state: new
    etcd-ts.dev/initial-cluster-token: uid-main
    etcd-ts.dev/volume-id: disk-main-1
    etcd-ts.dev/image: registry.example/etcd-ts:v0.9.0
    etcd-ts.dev/command-hash: 6ff808b3d14de46f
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
      etcd-ts.dev/member: main-1
  template:
    metadata:
      labels:
        app.kubernetes.io/name: etcd
        app.kubernetes.io/instance: main
        app.kubernetes.io/managed-by: etcd-ts-operator
        etcd-ts.dev/cluster: main
        etcd-ts.dev/cluster-uid: uid-main
        etcd-ts.dev/member: main-1
      annotations:
        etcd-ts.dev/template-hash: 62e19b9ab3ab3dba
        etcd-ts.dev/initial-cluster-state: new
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    etcd-ts.dev/cluster: main
                  matchExpressions:
                    - key: etcd-ts.dev/member
                      operator: Exists
            - weight: 60
              podAffinityTerm:
                topologyKey: topology.kubernetes.io/zone
                labelSelector:
                  matchLabels:
                    etcd-ts.dev/cluster: main
                  matchExpressions:
                    - key: etcd-ts.dev/member
                      operator: Exists
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              etcd-ts.dev/cluster: main
            matchExpressions:
              - key: etcd-ts.dev/member
                operator: Exists
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              etcd-ts.dev/cluster: main
            matchExpressions:
              - key: etcd-ts.dev/member
                operator: Exists
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      terminationGracePeriodSeconds: 30
      containers:
        - name: etcd
          image: registry.example/etcd-ts:v0.9.0
          command:
            - etcd-ts
            - server
          args:
            - --name=main-1
            - --data-dir=/var/lib/etcd/data
            - --listen-peer-urls=http://0.0.0.0:2380
            - --listen-client-urls=http://0.0.0.0:2379
            - --listen-metrics-urls=http://0.0.0.0:2381
            - --initial-advertise-peer-urls=http://main-1-0.main-peer.db.svc:2380
            - --advertise-client-urls=http://main-1-0.main-peer.db.svc:2379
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
            claimName: data-main-1-0
        - name: etcd-ts-quotas
          configMap:
            name: main-quotas
            optional: true
