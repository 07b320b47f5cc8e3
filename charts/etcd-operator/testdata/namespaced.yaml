---
# Source: etcd-operator/templates/service-account.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: etcd-operator
  namespace: etcd-system
  labels:
    app.kubernetes.io/name: etcd-operator
    app.kubernetes.io/instance: etcd-operator
    app.kubernetes.io/version: "v0.10.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: etcd-operator-0.10.0

---
# Source: etcd-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: etcd-operator.etcd-system
  namespace: a
  labels:
    app.kubernetes.io/name: etcd-operator
    app.kubernetes.io/instance: etcd-operator
    app.kubernetes.io/version: "v0.10.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: etcd-operator-0.10.0
rules:
  - apiGroups: [etcd-ts.dev]
    resources: [etcdclusters]
    verbs: [list, watch]
  - apiGroups: [etcd-ts.dev]
    resources: [etcdclusters/status]
    verbs: [patch]
  # OwnerReferencesPermissionEnforcement requires this for blockOwnerDeletion.
  - apiGroups: [etcd-ts.dev]
    resources: [etcdclusters/finalizers]
    verbs: [update]
  - apiGroups: [etcd-ts.dev]
    resources: [etcdroles, etcdusers]
    verbs: [list, watch, patch]
  - apiGroups: [etcd-ts.dev]
    resources: [etcdroles/status, etcdusers/status]
    verbs: [patch]
  # Backups: each scheduled run gets an EtcdBackup, and each backup runs as a Job.
  - apiGroups: [etcd-ts.dev]
    resources: [etcdbackups]
    verbs: [list, watch, create, delete]
  - apiGroups: [etcd-ts.dev]
    resources: [etcdbackupschedules]
    verbs: [list, watch]
  - apiGroups: [etcd-ts.dev]
    resources: [etcdbackups/status, etcdbackupschedules/status]
    verbs: [patch]
  - apiGroups: [batch]
    resources: [jobs]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [batch]
    resources: [cronjobs]
    verbs: [get, list, watch, create, patch]
  # Continuous backups. Deployments are read by name and never listed.
  - apiGroups: [apps]
    resources: [deployments]
    verbs: [get, create, patch, delete]
  - apiGroups: [apps]
    resources: [statefulsets]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [""]
    resources: [services]
    verbs: [get, list, watch, create, patch]
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [policy]
    resources: [poddisruptionbudgets]
    verbs: [get, list, watch, create, patch]
  # List and watch include the policies of others, which a cluster's default policy must not widen.
  - apiGroups: [networking.k8s.io]
    resources: [networkpolicies]
    verbs: [get, list, watch, create, patch, delete]
  # Get: confirms that a pod is missing before its member is replaced.
  # Patch: removes the scheduling gate of in-memory members, and restores removed labels.
  # Delete: finishes a restart that the StatefulSet controller leaves undone.
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, list, watch, patch, delete]
  # Marks the pod of a silent member as not ready, which the kubelet of a dead node cannot do.
  - apiGroups: [""]
    resources: [pods/status]
    verbs: [patch]
  # For clusters with spec.tls, and for passwords of etcd's users. Secrets are read by name and never listed.
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get, create, patch]
  - apiGroups: [cert-manager.io]
    resources: [certificates]
    verbs: [get, list, create, patch]
  # These take precedence over a new cluster's default requests.
  - apiGroups: [""]
    resources: [limitranges, resourcequotas]
    verbs: [list]
  # For clusters with spec.monitoring, and the ConfigMap of spec.quotas. These are read by name and never listed.
  - apiGroups: [monitoring.coreos.com]
    resources: [podmonitors, prometheusrules]
    verbs: [get, create, patch, delete]
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [get, create, patch, delete]
  # The operator never deletes these, but changes their owners: after a restore of the namespace, in a
  # takeover, and with a retention policy. OwnerReferencesPermissionEnforcement asks for delete then.
  - apiGroups: [""]
    resources: [secrets, services]
    verbs: [delete]
  - apiGroups: [policy]
    resources: [poddisruptionbudgets]
    verbs: [delete]
  - apiGroups: [batch]
    resources: [cronjobs]
    verbs: [delete]
  - apiGroups: [cert-manager.io]
    resources: [certificates]
    verbs: [delete]
  # List: only events say why a pod or a volume is refused.
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [list, create, patch]

---
# Source: etcd-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: etcd-operator.etcd-system
  namespace: b
  labels:
    app.kubernetes.io/name: etcd-operator
    app.kubernetes.io/instance: etcd-operator
    app.kubernetes.io/version: "v0.10.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: etcd-operator-0.10.0
rules:
  - apiGroups: [etcd-ts.dev]
    resources: [etcdclusters]
    verbs: [list, watch]
  - apiGroups: [etcd-ts.dev]
    resources: [etcdclusters/status]
    verbs: [patch]
  # OwnerReferencesPermissionEnforcement requires this for blockOwnerDeletion.
  - apiGroups: [etcd-ts.dev]
    resources: [etcdclusters/finalizers]
    verbs: [update]
  - apiGroups: [etcd-ts.dev]
    resources: [etcdroles, etcdusers]
    verbs: [list, watch, patch]
  - apiGroups: [etcd-ts.dev]
    resources: [etcdroles/status, etcdusers/status]
    verbs: [patch]
  # Backups: each scheduled run gets an EtcdBackup, and each backup runs as a Job.
  - apiGroups: [etcd-ts.dev]
    resources: [etcdbackups]
    verbs: [list, watch, create, delete]
  - apiGroups: [etcd-ts.dev]
    resources: [etcdbackupschedules]
    verbs: [list, watch]
  - apiGroups: [etcd-ts.dev]
    resources: [etcdbackups/status, etcdbackupschedules/status]
    verbs: [patch]
  - apiGroups: [batch]
    resources: [jobs]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [batch]
    resources: [cronjobs]
    verbs: [get, list, watch, create, patch]
  # Continuous backups. Deployments are read by name and never listed.
  - apiGroups: [apps]
    resources: [deployments]
    verbs: [get, create, patch, delete]
  - apiGroups: [apps]
    resources: [statefulsets]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [""]
    resources: [services]
    verbs: [get, list, watch, create, patch]
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [policy]
    resources: [poddisruptionbudgets]
    verbs: [get, list, watch, create, patch]
  # List and watch include the policies of others, which a cluster's default policy must not widen.
  - apiGroups: [networking.k8s.io]
    resources: [networkpolicies]
    verbs: [get, list, watch, create, patch, delete]
  # Get: confirms that a pod is missing before its member is replaced.
  # Patch: removes the scheduling gate of in-memory members, and restores removed labels.
  # Delete: finishes a restart that the StatefulSet controller leaves undone.
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, list, watch, patch, delete]
  # Marks the pod of a silent member as not ready, which the kubelet of a dead node cannot do.
  - apiGroups: [""]
    resources: [pods/status]
    verbs: [patch]
  # For clusters with spec.tls, and for passwords of etcd's users. Secrets are read by name and never listed.
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get, create, patch]
  - apiGroups: [cert-manager.io]
    resources: [certificates]
    verbs: [get, list, create, patch]
  # These take precedence over a new cluster's default requests.
  - apiGroups: [""]
    resources: [limitranges, resourcequotas]
    verbs: [list]
  # For clusters with spec.monitoring, and the ConfigMap of spec.quotas. These are read by name and never listed.
  - apiGroups: [monitoring.coreos.com]
    resources: [podmonitors, prometheusrules]
    verbs: [get, create, patch, delete]
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [get, create, patch, delete]
  # The operator never deletes these, but changes their owners: after a restore of the namespace, in a
  # takeover, and with a retention policy. OwnerReferencesPermissionEnforcement asks for delete then.
  - apiGroups: [""]
    resources: [secrets, services]
    verbs: [delete]
  - apiGroups: [policy]
    resources: [poddisruptionbudgets]
    verbs: [delete]
  - apiGroups: [batch]
    resources: [cronjobs]
    verbs: [delete]
  - apiGroups: [cert-manager.io]
    resources: [certificates]
    verbs: [delete]
  # List: only events say why a pod or a volume is refused.
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [list, create, patch]

---
# Source: etcd-operator/templates/rbac.yaml
# Leader election among the operator's pods.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: etcd-operator-lease
  namespace: etcd-system
  labels:
    app.kubernetes.io/name: etcd-operator
    app.kubernetes.io/instance: etcd-operator
    app.kubernetes.io/version: "v0.10.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: etcd-operator-0.10.0
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [etcd-operator]
    verbs: [get, update]

---
# Source: etcd-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: etcd-operator.etcd-system
  namespace: a
  labels:
    app.kubernetes.io/name: etcd-operator
    app.kubernetes.io/instance: etcd-operator
    app.kubernetes.io/version: "v0.10.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: etcd-operator-0.10.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: etcd-operator.etcd-system
subjects:
  - kind: ServiceAccount
    name: etcd-operator
    namespace: etcd-system

---
# Source: etcd-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: etcd-operator.etcd-system
  namespace: b
  labels:
    app.kubernetes.io/name: etcd-operator
    app.kubernetes.io/instance: etcd-operator
    app.kubernetes.io/version: "v0.10.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: etcd-operator-0.10.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: etcd-operator.etcd-system
subjects:
  - kind: ServiceAccount
    name: etcd-operator
    namespace: etcd-system

---
# Source: etcd-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: etcd-operator-lease
  namespace: etcd-system
  labels:
    app.kubernetes.io/name: etcd-operator
    app.kubernetes.io/instance: etcd-operator
    app.kubernetes.io/version: "v0.10.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: etcd-operator-0.10.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: etcd-operator-lease
subjects:
  - kind: ServiceAccount
    name: etcd-operator
    namespace: etcd-system

---
# Source: etcd-operator/templates/metrics.yaml
apiVersion: v1
kind: Service
metadata:
  name: etcd-operator-metrics
  namespace: etcd-system
  labels:
    app.kubernetes.io/name: etcd-operator
    app.kubernetes.io/instance: etcd-operator
    app.kubernetes.io/version: "v0.10.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: etcd-operator-0.10.0
spec:
  selector:
    app.kubernetes.io/name: etcd-operator
    app.kubernetes.io/instance: etcd-operator
  ports:
    - name: metrics
      port: 8080
      targetPort: metrics

---
# Source: etcd-operator/templates/deployment.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: etcd-operator
  namespace: etcd-system
  labels:
    app.kubernetes.io/name: etcd-operator
    app.kubernetes.io/instance: etcd-operator
    app.kubernetes.io/version: "v0.10.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: etcd-operator-0.10.0
  annotations:
    etcd-ts.dev/crd-left-alone: "true"
spec:
  replicas: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: etcd-operator
      app.kubernetes.io/instance: etcd-operator
  template:
    metadata:
      labels:
        app.kubernetes.io/name: etcd-operator
        app.kubernetes.io/instance: etcd-operator
        app.kubernetes.io/version: "v0.10.0"
        app.kubernetes.io/managed-by: Helm
        helm.sh/chart: etcd-operator-0.10.0
        # The NetworkPolicy of a cluster admits the operator by this label.
        etcd-ts.dev/operator: "true"
    spec:
      serviceAccountName: etcd-operator
      securityContext:
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      terminationGracePeriodSeconds: 15
      containers:
        - name: operator
          image: ghcr.io/etcd-ts/etcd-ts:v0.10.0
          imagePullPolicy: IfNotPresent
          command: [etcd-ts, operator]
          args:
            - --default-image=ghcr.io/etcd-ts/etcd-ts:v0.10.0
            - --watch-namespace=a,b
            - --fast-failover=true
            - --leader-elect=true
            - --leader-election-namespace=etcd-system
            - --leader-election-name=etcd-operator
            - --metrics-address=:8080
            - --health-address=:8081
            - --log-level=info
          # These are variables, because older images reject unknown flags.
          env:
            - name: ETCD_TS_OPERATOR_MAX_CONCURRENT_COPIES
              value: "20"
            - name: ETCD_TS_OPERATOR_ENDPOINT_SYNC_WAIT
              value: "70s"
            - name: ETCD_TS_OPERATOR_SECRET_SYNC_WAIT
              value: "120s"
            - name: ETCD_TS_OPERATOR_DEFAULT_CPU_REQUEST
              value: "50m"
            - name: ETCD_TS_OPERATOR_DEFAULT_MEMORY_REQUEST
              value: "192Mi"
          ports:
            - name: metrics
              containerPort: 8080
            - name: health
              containerPort: 8081
          livenessProbe:
            httpGet:
              path: /healthz
              port: health
            initialDelaySeconds: 10
            periodSeconds: 10
            timeoutSeconds: 5
          readinessProbe:
            httpGet:
              path: /readyz
              port: health
            periodSeconds: 5
            timeoutSeconds: 5
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          resources:
            limits:
              memory: 512Mi
            requests:
              cpu: 200m
              memory: 128Mi
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: etcd-operator
              app.kubernetes.io/instance: etcd-operator

---
# Source: etcd-operator/templates/crd.yaml
# Generated by tools/gen-crd.ts from src/operator/api; do not edit.
