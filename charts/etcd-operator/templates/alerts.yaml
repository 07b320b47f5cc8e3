{{- /* These values can be missing after an upgrade with --reuse-values. */}}
{{- with .Values.metrics.prometheusRule }}
{{- if .enabled }}
{{- $runbook := .runbookUrl | default "https://github.com/etcd-ts/etcd-ts/blob/main/docs/monitoring.md" }}
{{- /* A scrape without honorLabels moves the cluster's namespace to exported_namespace. */}}
{{- $perCluster := "max by (namespace, exported_namespace, name)" }}
{{- $namespace := "{{ or $labels.exported_namespace $labels.namespace }}" }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "etcd-operator.fullname" $ }}
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "etcd-operator.labels" $ | nindent 4 }}
    {{- with .labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  groups:
    - name: etcd-backups
      rules:
        # The last value bridges a restart of the operator, which would reset each "for".
        - alert: EtcdBackupFailed
          expr: >-
            ({{ $perCluster }} (etcd_ts_operator_backup_ready)
            or {{ $perCluster }} (last_over_time(etcd_ts_operator_backup_ready[10m]))) == 0
          for: 15m
          labels:
            severity: warning
          annotations:
            summary: 'EtcdCluster {{ $namespace }}/{{`{{ $labels.name }}`}} has no good new backup'
            description: 'kubectl -n {{ $namespace }} get etcdbackups,etcdbackupschedules says why.'
            runbook_url: {{ print $runbook "#etcdbackupfailed" | quote }}
        - alert: EtcdBackupTooOld
          expr: >-
            ({{ $perCluster }} (etcd_ts_operator_backup_age_seconds{kind="successful"})
            or {{ $perCluster }} (last_over_time(etcd_ts_operator_backup_age_seconds{kind="successful"}[10m])))
            > {{ mulf (.backupHours | default 26) 3600 }}
          for: 5m
          labels:
            severity: critical
          annotations:
            summary: 'The last good backup of EtcdCluster {{ $namespace }}/{{`{{ $labels.name }}`}} is {{`{{ $value | humanizeDuration }}`}} old'
            description: 'kubectl -n {{ $namespace }} get etcdbackups,etcdbackupschedules says why.'
            runbook_url: {{ print $runbook "#etcdbackuptooold" | quote }}
    - name: etcd-stores
      rules:
        - alert: EtcdMemberDamaged
          expr: >-
            max by (namespace, exported_namespace, name, member, finding)
            (last_over_time(etcd_ts_operator_cluster_damaged_store[5m]))
          for: 1m
          labels:
            severity: warning
          annotations:
            summary: 'EtcdCluster {{ $namespace }}/{{`{{ $labels.name }}`}} has found damage in the store of {{`{{ $labels.member }}: {{ printf "%q" $labels.finding }}`}}'
            description: 'kubectl etcd status {{`{{ $labels.name }}`}} -n {{ $namespace }} says what to do.'
            runbook_url: {{ print $runbook "#etcdmemberdamaged" | quote }}
{{- end }}
{{- end }}
