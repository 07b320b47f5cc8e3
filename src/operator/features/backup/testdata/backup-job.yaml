apiVersion: batch/v1
kind: Job
metadata:
  namespace: db
  name: nightly
  labels:
    app.kubernetes.io/name: etcd-backup
    app.kubernetes.io/managed-by: etcd-ts-operator
    etcd-ts.dev/backup-of: main
  ownerReferences:
    - apiVersion: etcd-ts.dev/v1alpha1
      kind: EtcdBackup
      name: nightly
      uid: u
      controller: true
spec:
  backoffLimit: 4
  activeDeadlineSeconds: 3600
  podFailurePolicy:
    rules:
      - action: FailJob
        onExitCodes:
          containerName: backup
          operator: In
          values:
            - 128
  template:
    metadata:
      labels:
        app.kubernetes.io/name: etcd-backup
        app.kubernetes.io/managed-by: etcd-ts-operator
        etcd-ts.dev/backup-of: main
      annotations:
        kubectl.kubernetes.io/default-container: backup
    spec:
      restartPolicy: Never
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
      containers:
        - name: backup
          image: registry.example/etcd-ts:v1
          command:
            - etcd-ts
            - backup
            - save
          args:
            - --verify
            - --report=/dev/termination-log
            - --once=u
            - /backups/main/
          env:
            - name: ETCDCTL_ENDPOINTS
              value: http://main.db.svc:2379,http://main-0-0.main-peer.db.svc:2379
            - name: ETCDCTL_DIAL_TIMEOUT
              value: 30s
            - name: ETCD_TS_BACKUP_SITE
              value: db/main
            - name: TMPDIR
              value: /tmp
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop:
                - ALL
          terminationMessagePath: /dev/termination-log
          terminationMessagePolicy: FallbackToLogsOnError
          volumeMounts:
            - name: scratch
              mountPath: /tmp
            - name: backups
              mountPath: /backups
      volumes:
        - name: scratch
          emptyDir: {}
        - name: backups
          persistentVolumeClaim:
            claimName: backups
