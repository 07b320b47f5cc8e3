{{- define "etcd-operator.name" -}}
{{- default .Chart.Name .Values.nameOverride | trunc 50 | trimSuffix "-" }}
{{- end }}

{{- define "etcd-operator.fullname" -}}
{{- if .Values.fullnameOverride }}
{{- .Values.fullnameOverride | trunc 50 | trimSuffix "-" }}
{{- else if contains (include "etcd-operator.name" .) .Release.Name }}
{{- .Release.Name | trunc 50 | trimSuffix "-" }}
{{- else }}
{{- printf "%s-%s" .Release.Name (include "etcd-operator.name" .) | trunc 50 | trimSuffix "-" }}
{{- end }}
{{- end }}

{{- define "etcd-operator.selectorLabels" -}}
app.kubernetes.io/name: {{ include "etcd-operator.name" . }}
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{/*
Turns a version into a valid label value. Flux appends "+DIGEST" to a chart's version, but a label allows no "+", has
at most 63 characters, and must begin and end with a letter or digit.
*/}}
{{- define "etcd-operator.labelValue" -}}
{{- regexReplaceAll "[^-A-Za-z0-9_.]" . "_" | trunc 63 | trimAll "-_." }}
{{- end }}

{{- define "etcd-operator.labels" -}}
{{ include "etcd-operator.selectorLabels" . }}
app.kubernetes.io/version: {{ include "etcd-operator.labelValue" .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ include "etcd-operator.labelValue" (printf "%s-%s" .Chart.Name .Chart.Version) }}
{{- end }}

{{- define "etcd-operator.serviceAccountName" -}}
{{- if .Values.serviceAccount.create }}
{{- default (include "etcd-operator.fullname" .) .Values.serviceAccount.name }}
{{- else }}
{{- default "default" .Values.serviceAccount.name }}
{{- end }}
{{- end }}

{{- define "etcd-operator.image" -}}
{{- if .Values.image.digest }}
{{- printf "%s@%s" .Values.image.repository .Values.image.digest }}
{{- else }}
{{- /* A tag of digits arrives as a number, and from a values file as a float. */}}
{{- $tag := .Values.image.tag }}
{{- if or (kindIs "int64" $tag) (kindIs "float64" $tag) }}{{ $tag = int64 $tag | toString }}{{ end }}
{{- printf "%s:%s" .Values.image.repository (default .Chart.AppVersion $tag) }}
{{- end }}
{{- end }}

{{/*
"yes" if the platform assigns the pods' user IDs. A missing value, as after --reuse-values, means auto.
*/}}
{{- define "etcd-operator.assignedUserIds" -}}
{{- $isOpenShift := .Capabilities.APIVersions.Has "security.openshift.io/v1" }}
{{- if kindIs "bool" .Values.assignedUserIds | ternary .Values.assignedUserIds $isOpenShift }}yes{{ end }}
{{- end }}

{{/*
The name of cluster-wide roles and bindings, and of those in other namespaces. It includes the release's
namespace, which cannot contain a dot, so two releases of the same name do not collide.
*/}}
{{- define "etcd-operator.roleName" -}}
{{- printf "%s.%s" (include "etcd-operator.fullname" .) .Release.Namespace }}
{{- end }}

{{/*
The namespace of the Lease that cluster-wide releases share, or empty if watchNamespaces is set. The value can
be missing after an upgrade with --reuse-values.
*/}}
{{- define "etcd-operator.sharedLeaseNamespace" -}}
{{- if not .Values.watchNamespaces }}
{{- kindIs "invalid" .Values.sharedLeaseNamespace | ternary "default" .Values.sharedLeaseNamespace }}
{{- end }}
{{- end }}

{{/*
"yes" if this release manages the CRD. Helm refuses to install over a CRD that was applied by hand or by another
release, so the chart skips it and records that in an annotation of the Deployment.

If ownership is unclear, the CRD stays in the release. An upgrade deletes objects that the chart no longer renders,
unless they have the `keep` policy, which `kubectl replace` removes. Deleting the CRD would delete every cluster.
*/}}
{{- define "etcd-operator.ownsCrd" -}}
{{- if .Values.crds.install }}
{{- include "etcd-operator.ownsCrdOf" (list . "etcdclusters") }}
{{- end }}
{{- end }}

{{/*
The same for one CRD, given (list . PLURAL). CRDs newer than EtcdCluster may have been installed separately.
*/}}
{{- define "etcd-operator.ownsCrdOf" -}}
{{- $name := printf "%s.etcd-ts.dev" (last .) }}
{{- with first . }}
{{- $crd := lookup "apiextensions.k8s.io/v1" "CustomResourceDefinition" "" $name }}
{{- $notes := dig "metadata" "annotations" (dict) $crd }}
{{- $owner := printf "%s/%s" (get $notes "meta.helm.sh/release-namespace") (get $notes "meta.helm.sh/release-name") }}
{{- $isOurs := eq $owner (printf "%s/%s" .Release.Namespace .Release.Name) }}
{{- $isKept := eq (get $notes "helm.sh/resource-policy") "keep" }}
{{- $deployment := lookup "apps/v1" "Deployment" .Release.Namespace (include "etcd-operator.fullname" .) }}
{{- $wasLeft := hasKey (dig "metadata" "annotations" (dict) $deployment) "etcd-ts.dev/crd-left-alone" }}
{{- if or (not $crd) $isOurs (not (or .Release.IsInstall $isKept $wasLeft)) }}yes{{ end }}
{{- end }}
{{- end }}

{{/*
The operator's RBAC rules in the namespaces that it watches. It reads Secrets by name
only, but the right to create workloads allows mounting any: docs/guides/security.md.
*/}}
{{- define "etcd-operator.rules" -}}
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
{{- if .Values.rbac.takeover }}
# Takeovers: a finalizer, the old pods' DNS names, and the pods that a rollback runs.
- apiGroups: [etcd-ts.dev]
  resources: [etcdclusters]
  verbs: [get, patch]
- apiGroups: [discovery.k8s.io]
  resources: [endpointslices]
  verbs: [get, create, patch]
# OpenShift requires this for an EndpointSlice that points to a Service's address.
- apiGroups: [discovery.k8s.io]
  resources: [endpointslices/restricted]
  verbs: [create]
- apiGroups: [""]
  resources: [pods]
  verbs: [create]
{{- end }}
# List: only events say why a pod or a volume is refused.
- apiGroups: [events.k8s.io]
  resources: [events]
  verbs: [list, create, patch]
{{- end }}
