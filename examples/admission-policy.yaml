# Limits the fields that authors of etcd-ts resources may set. It applies to ALL namespaces unless you
# add matchResources.namespaceSelector to the binding at the end. docs/guides/security.md says what
# it refuses, and what authors can still do.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: { name: etcd-clusters }
spec:
  matchConstraints:
    resourceRules:
      - apiGroups: [etcd-ts.dev]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE]
        resources: ["*"]
  matchConditions:
    # An older object can still get annotations and lose its finalizers.
    - name: spec-changes
      expression: oldObject == null || object.?spec != oldObject.?spec
  variables:
    # Each row lists one object's allowed fields. A field without its own row may hold anything.
    - name: allowed
      expression: |
        {
          'EtcdCluster': ['size', 'version', 'etcdOptions', 'podTemplate', 'updateStrategy',
            'fastFailover', 'storageSpec', 'tls', 'auth', 'bootstrap', 'restore', 'recovery',
            'maintenance', 'hibernate', 'fencedMembers', 'monitoring', 'placement', 'networkPolicy',
            'quotas', 'deletionProtection'],
          'podTemplate': ['spec'],
          'spec': ['resources', 'topologySpreadConstraints', 'hostUsers'],
          'resources': ['requests', 'limits'],
          'updateStrategy': ['canaryDuration', 'progressDeadline', 'autoRollback', 'backup'],
          'backup': ['scheduleRef'],
          'fastFailover': ['enabled'],
          'storageSpec': ['medium', 'accessModes', 'storageClassName', 'volumeSizeRequest',
            'volumeAttributesClassName', 'autoGrow', 'retentionPolicy'],
          'autoGrow': ['enabled', 'whenUsedAbove', 'step', 'max'],
          'retentionPolicy': ['whenDeleted', 'whenScaled'],
          'tls': ['clusterDomain', 'peer', 'client'],
          'peer': ['enabled', 'provider', 'clientCertAuth', 'auto'],
          'client': ['provider', 'clientCertAuth', 'commonName', 'extraNames', 'auto',
            'allowPlaintext', 'awaitClients'],
          'auto': ['duration', 'renewBefore'],
          'auth': ['enabled'],
          'bootstrap': ['restore'],
          'restore': ['replaces', 'backupRef', 'destination', 'name', 'toRevision', 'toTime',
            'latest', 'clusterID', 'history', 'keys', 'identitySecretRef', 'timeout', 'resources'],
          'keys': ['prefix'],
          'backupRef': ['name'],
          'identitySecretRef': ['name', 'key'],
          'recovery': ['keepDamagedVolumeFor', 'quorumLoss'],
          'quorumLoss': ['policy', 'graceWindow'],
          'maintenance': ['compaction', 'nospace', 'defrag', 'windows'],
          'compaction': ['keepWithin', 'keepRevisions'],
          'defrag': ['schedule', 'freeSpaceAbove'],
          'windows[]': ['schedule', 'duration', 'timeZone'],
          'quotas[]': ['prefix', 'size', 'mode'],
          'monitoring': ['enabled', 'alerts', 'dashboard', 'interval', 'labels', 'disabledAlerts',
            'backupMaxAge', 'runbookUrl'],
          'placement': ['replaceAfter', 'rebalance', 'moveOffCordonedNodes'],
          'networkPolicy': ['enabled', 'clients', 'metrics'],

          'EtcdBackup': ['clusterRef', 'destination', 'verify', 'snapshotTimeout', 'retention',
            'encryption', 'resources'],
          'destination': ['provider', 'prefix', 'secretRef', 's3', 'azure', 'gcs', 'pvc'],
          'secretRef': ['name'],
          's3': ['bucket', 'region', 'endpoint', 'forcePathStyle', 'serverSideEncryption'],
          'serverSideEncryption': ['algorithm', 'kmsKeyID'],
          'azure': ['account', 'container'],
          'gcs': ['bucket'],
          'pvc': ['claimName'],
          'retention': ['keep', 'keepWithin'],
          'encryption': ['recipients'],

          'EtcdBackupSchedule': ['clusterRef', 'schedule', 'timeZone', 'suspend', 'immediate',
            'startingDeadlineSeconds', 'successfulJobsHistoryLimit', 'failedJobsHistoryLimit',
            'continuous', 'template'],
          'continuous': ['maxLagSeconds'],
          'template': ['destination', 'verify', 'snapshotTimeout', 'retention', 'encryption',
            'resources'],

          'EtcdUser': ['clusterRef', 'reclaimPolicy', 'userName', 'roles'],

          'EtcdRole': ['clusterRef', 'reclaimPolicy', 'roleName', 'permissions'],
          'permissions[]': ['key', 'rangeEnd', 'prefix', 'access']
        }
    - name: spec
      expression: dyn(object).?spec.orValue({})
    # CEL has no recursion, so each line checks one level.
    - name: refused
      expression: |
        [variables.allowed].map(rows, [variables.spec].map(spec,
          spec.map(a, !(a in rows[request.kind.kind]) ? ' ' + a : !(a in rows) ? '' :
          spec[a].map(b, !(b in rows[a]) ? ' ' + a + '.' + b : !(b in rows) ? '' :
          spec[a][b].map(c, !(c in rows[b]) ? ' ' + [a, b, c].join('.') : !(c in rows) ? '' :
          spec[a][b][c].map(d, !(d in rows[c]) ? ' ' + [a, b, c, d].join('.') : !(d in rows) ? '' :
          spec[a][b][c][d].map(e, !(e in rows[d]) ? ' ' + [a, b, c, d, e].join('.') : !(e in rows) ? '' :
          spec[a][b][c][d][e].map(f, !(f in rows[e]) ? ' ' + [a, b, c, d, e, f].join('.') : ''
          ).join()).join()).join()).join()).join()).join() +
          spec.?maintenance.?windows.orValue([]).map(item,
            item.map(a, !(a in rows['windows[]']), ' maintenance.windows[].' + a).join()).join() +
          spec.?quotas.orValue([]).map(item,
            item.map(a, !(a in rows['quotas[]']), ' quotas[].' + a).join()).join() +
          spec.?permissions.orValue([]).map(item,
            item.map(a, !(a in rows['permissions[]']), ' permissions[].' + a).join()).join()
        )[0])[0]
  validations:
    - expression: variables.refused == ''
      messageExpression: "'these fields of spec are not allowed:' + variables.refused"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: { name: etcd-clusters }
spec:
  policyName: etcd-clusters
  validationActions: [Deny]
