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
    etcd-ts.dev/template-hash: 62e19b9ab3ab3dba
    etcd-ts.dev/template: '{"image":"registry.example/etcd-ts:v0.9.0","etcdOptions":[],"podTemplate":{"metadata":{"labels":{},"annotations":{}},"spec":{}},"tls":{"peer":"both","client":"both","clientCertAuth":true}}'
    etcd-ts.dev/peer-url: http://main-0-0.main-peer.db.svc:2380
    etcd-ts.dev/client-url: http://main-0-0.main-peer.db.svc:2379
    etcd-ts.dev/ordinal: "0"
    etcd-ts.dev/initial-cluster: main-0=http://main-0-0.main-peer.db.svc:2380
    etcd-ts.dev/initial-cluster-state: new
    etcd-ts.dev/initial-cluster-token: uid-main
    etcd-ts.dev/volume-id: disk-main-0
    etcd-ts.dev/image: registry.example/etcd-ts:v0.9.0
    etcd-ts.dev/command-hash: 264dcc9a040756c1
    etcd-ts.dev/tls: peer=both,client=both,certificates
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
        app.kubernetes.io/name: etcd
        app.kubernetes.io/instance: main
        app.kubernetes.io/managed-by: etcd-ts-operator
        etcd-ts.dev/cluster: main
        etcd-ts.dev/cluster-uid: uid-main
        etcd-ts.dev/member: main-0
      annotations:
        etcd-ts.dev/template-hash: 62e19b9ab3ab3dba
        etcd-ts.dev/initial-cluster-state: new
        etcd-ts.dev/tls: peer=both,client=both,certificates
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
            - --name=main-0
            - --data-dir=/var/lib/etcd/data
            - --listen-peer-urls=http://0.0.0.0:2380,https://0.0.0.0:2380
            - --listen-client-urls=http://0.0.0.0:2379,https://0.0.0.0:2379
            - --listen-metrics-urls=http://0.0.0.0:2381
            - --initial-advertise-peer-urls=http://main-0-0.main-peer.db.svc:2380
            - --advertise-client-urls=http://main-0-0.main-peer.db.svc:2379,https://main-0-0.main-peer.db.svc:2379
            - --initial-cluster=main-0=http://main-0-0.main-peer.db.svc:2380
            - --initial-cluster-state=$(INITIAL_CLUSTER_STATE)
            - --initial-cluster-token=uid-main
            - --peer-cert-file=/etc/etcd-ts/tls/peer/tls.crt
            - --peer-key-file=/etc/etcd-ts/tls/peer/tls.key
            - --peer-trusted-ca-file=/etc/etcd-ts/tls/peer/ca.crt
            - --peer-client-cert-auth=true
            - --peer-cert-allowed-hostname=any-member.main-peer.db.svc
            - --peer-skip-client-san-verification=true
            - --cert-file=/etc/etcd-ts/tls/client/tls.crt
            - --key-file=/etc/etcd-ts/tls/client/tls.key
            - --trusted-ca-file=/etc/etcd-ts/tls/client/ca.crt
            - --client-cert-auth=true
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
            - name: peer-tls
              mountPath: /etc/etcd-ts/tls/peer
              readOnly: true
            - name: client-tls
              mountPath: /etc/etcd-ts/tls/client
              readOnly: true
            - name: etcd-ts-quotas
              mountPath: /etc/etcd-ts/quotas
              readOnly: true
      volumes:
        - name: data
          persistentVolumeClaim:
            claimName: data-main-0-0
        - name: peer-tls
          secret:
            secretName: main-peer-tls
            defaultMode: 288
        - name: client-tls
          secret:
            secretName: main-server-tls
            defaultMode: 288
        - name: etcd-ts-quotas
          configMap:
            name: main-quotas
            optional: true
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
    etcd-ts.dev/template-hash: 62e19b9ab3ab3dba
    etcd-ts.dev/template: '{"image":"registry.example/etcd-ts:v0.9.0","etcdOptions":[],"podTemplate":{"metadata":{"labels":{},"annotations":{}},"spec":{}},"tls":{"peer":"tls","client":"tls","clientCertAuth":true}}'
    etcd-ts.dev/peer-url: http://main-0-0.main-peer.db.svc:2380
    etcd-ts.dev/client-url: http://main-0-0.main-peer.db.svc:2379
    etcd-ts.dev/ordinal: "0"
    etcd-ts.dev/initial-cluster: main-0=http://main-0-0.main-peer.db.svc:2380
    etcd-ts.dev/initial-cluster-state: new
    etcd-ts.dev/initial-cluster-token: uid-main
    etcd-ts.dev/volume-id: disk-main-0
    etcd-ts.dev/image: registry.example/etcd-ts:v0.9.0
    etcd-ts.dev/command-hash: 2ae3d38b0c18c1ae
    etcd-ts.dev/tls: peer=tls,client=tls,certificates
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
        app.kubernetes.io/name: etcd
        app.kubernetes.io/instance: main
        app.kubernetes.io/managed-by: etcd-ts-operator
        etcd-ts.dev/cluster: main
        etcd-ts.dev/cluster-uid: uid-main
        etcd-ts.dev/member: main-0
      annotations:
        etcd-ts.dev/template-hash: 62e19b9ab3ab3dba
        etcd-ts.dev/initial-cluster-state: new
        etcd-ts.dev/tls: peer=tls,client=tls,certificates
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
            - --name=main-0
            - --data-dir=/var/lib/etcd/data
            - --listen-peer-urls=https://0.0.0.0:2380
            - --listen-client-urls=https://0.0.0.0:2379
            - --listen-metrics-urls=http://0.0.0.0:2381
            - --initial-advertise-peer-urls=http://main-0-0.main-peer.db.svc:2380
            - --advertise-client-urls=http://main-0-0.main-peer.db.svc:2379
            - --initial-cluster=main-0=http://main-0-0.main-peer.db.svc:2380
            - --initial-cluster-state=$(INITIAL_CLUSTER_STATE)
            - --initial-cluster-token=uid-main
            - --peer-cert-file=/etc/etcd-ts/tls/peer/tls.crt
            - --peer-key-file=/etc/etcd-ts/tls/peer/tls.key
            - --peer-trusted-ca-file=/etc/etcd-ts/tls/peer/ca.crt
            - --peer-client-cert-auth=true
            - --peer-cert-allowed-hostname=any-member.main-peer.db.svc
            - --peer-skip-client-san-verification=true
            - --cert-file=/etc/etcd-ts/tls/client/tls.crt
            - --key-file=/etc/etcd-ts/tls/client/tls.key
            - --trusted-ca-file=/etc/etcd-ts/tls/client/ca.crt
            - --client-cert-auth=true
          env:
            - name: INITIAL_CLUSTER_STATE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.annotations['etcd-ts.dev/initial-cluster-state']
            - name: ETCDTS_USER_AGENT
              value: etcd-ts-tools
            - name: ETCDCTL_ENDPOINTS
              value: https://localhost:2379
            - name: ETCDCTL_CACERT
              value: /etc/etcd-ts/tls/client/ca.crt
            - name: ETCDCTL_CERT
              value: /etc/etcd-ts/tls/client/tls.crt
            - name: ETCDCTL_KEY
              value: /etc/etcd-ts/tls/client/tls.key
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
            - name: peer-tls
              mountPath: /etc/etcd-ts/tls/peer
              readOnly: true
            - name: client-tls
              mountPath: /etc/etcd-ts/tls/client
              readOnly: true
            - name: etcd-ts-quotas
              mountPath: /etc/etcd-ts/quotas
              readOnly: true
      volumes:
        - name: data
          persistentVolumeClaim:
            claimName: data-main-0-0
        - name: peer-tls
          secret:
            secretName: main-peer-tls
            defaultMode: 288
        - name: client-tls
          secret:
            secretName: main-server-tls
            defaultMode: 288
        - name: etcd-ts-quotas
          configMap:
            name: main-quotas
            optional: true
