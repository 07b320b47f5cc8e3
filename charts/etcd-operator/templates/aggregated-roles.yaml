{{- $isClusterWide := or (not .Values.watchNamespaces) .Values.rbac.readNodes }}
{{- if and .Values.rbac.create $isClusterWide (ne (toString .Values.rbac.aggregate) "false") }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "etcd-operator.roleName" . }}.view
  labels:
    {{- include "etcd-operator.labels" . | nindent 4 }}
    rbac.authorization.k8s.io/aggregate-to-view: "true"
rules:
  - apiGroups: [etcd-ts.dev]
    resources: [etcdclusters, etcdclusters/scale, etcdbackups, etcdbackupschedules, etcdroles, etcdusers]
    verbs: [get, list, watch]
---
# admin includes edit, and edit includes view. edit and admin may already create pods and read Secrets.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "etcd-operator.roleName" . }}.edit
  labels:
    {{- include "etcd-operator.labels" . | nindent 4 }}
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
rules:
  - apiGroups: [etcd-ts.dev]
    resources: [etcdclusters, etcdclusters/scale, etcdbackups, etcdbackupschedules, etcdroles, etcdusers]
    verbs: [create, update, patch, delete, deletecollection]
{{- end }}
