{{/*
"yes" if this release manages the admission policy or binding (list . KIND NAME). Helm refuses to install over one
that was applied by hand or by another release, so the chart skips it. crds.deletionProtection can be missing after
an upgrade with --reuse-values.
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
