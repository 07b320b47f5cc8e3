{{/*
"yes" when an admission policy or its binding, given (list . KIND NAME), is one of this release's objects. Helm
refuses one that was applied by hand or by another release, so that one is left alone. Values that are reused
from an older release do not name crds.deletionProtection.
*/}}
{{- define "etcd-operator.ownsPolicy" -}}
{{- $root := first . }}
{{- if ne (toString $root.Values.crds.deletionProtection) "false" }}
{{- $found := lookup "admissionregistration.k8s.io/v1" (index . 1) "" (last .) }}
{{- $notes := dig "metadata" "annotations" (dict) $found }}
{{- $owner := printf "%s/%s" (get $notes "meta.helm.sh/release-namespace") (get $notes "meta.helm.sh/release-name") }}
{{- if or (not $found) (eq $owner (printf "%s/%s" $root.Release.Namespace $root.Release.Name)) }}yes{{ end }}
{{- end }}
{{- end }}
