apiVersion: batch/v1
kind: CronJob
metadata:
  namespace: db
  name: nightly
  labels:
    app.kubernetes.io/name: etcd-backup
    app.kubernetes.io/managed-by: etcd-ts-operator
    etcd-ts.dev/backup-of: main
  ownerReferences:
    - apiVersion: etcd-ts.dev/v1alpha1
      kind: EtcdBackupSchedule
      name: nightly
      uid: u
      controller: true
  annotations:
    etcd-ts.dev/hash: 90fa031c5aa6ed1d
spec:
  schedule: 0 3 * * *
  timeZone: Europe/Berlin
  startingDeadlineSeconds: 600
  suspend: false
  concurrencyPolicy: Forbid
  successfulJobsHistoryLimit: 7
  failedJobsHistoryLimit: 3
  jobTemplate:
    metadata:
      labels:
        app.kubernetes.io/name: etcd-backup
        app.kubernetes.io/managed-by: etcd-ts-operator
        etcd-ts.dev/backup-of: main
      annotations:
        etcd-ts.dev/backup-template: '{"clusterRef":"main","destination":{"s3":{"bucket":"bb","endpoint":"https://s3.example.com"},"secretRef":{"name":"s3"}},"retention":{"keep":7,"keepWithin":"30d"},"resources":{"limits":{"memory":"512Mi"}},"serviceAccountName":"saver"}'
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
          nodeSelector:
            disk: any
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
              imagePullPolicy: Always
              command:
                - etcd-ts
                - backup
                - save
              args:
                - --verify
                - --keep=7
                - --keep-within=30d
                - --report=/dev/termination-log
                - --once=$(JOB_UID)
                - --s3-endpoint=https://s3.example.com
                - s3://bb/
              env:
                - name: JOB_UID
                  valueFrom:
                    fieldRef:
                      fieldPath: metadata.labels['batch.kubernetes.io/controller-uid']
                - name: ETCDCTL_ENDPOINTS
                  value: https://main.db.svc:2379,http://main-0-0.main-peer.db.svc:2379
                - name: ETCDCTL_DIAL_TIMEOUT
                  value: 30s
                - name: ETCDCTL_CACERT
                  value: /etc/etcd-ts/tls/client/ca.crt
                - name: ETCDCTL_CERT
                  value: /etc/etcd-ts/tls/client/tls.crt
                - name: ETCDCTL_KEY
                  value: /etc/etcd-ts/tls/client/tls.key
                - name: ETCDCTL_USER
                  value: root
                - name: ETCDCTL_PASSWORD
                  valueFrom:
                    secretKeyRef:
                      name: main-root
                      key: password
                - name: ETCD_TS_BACKUP_SITE
                  value: db/main
                - name: ETCD_TS_BACKUP_UNENCRYPTED
                  value: "true"
                - name: ETCD_TS_S3_CA
                  valueFrom:
                    secretKeyRef:
                      name: s3
                      key: ca.crt
                      optional: true
                - name: TMPDIR
                  value: /tmp
              envFrom:
                - secretRef:
                    name: s3
              resources:
                limits:
                  memory: 512Mi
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
                - name: client-tls
                  mountPath: /etc/etcd-ts/tls/client
                  readOnly: true
          volumes:
            - name: scratch
              emptyDir: {}
            - name: client-tls
              secret:
                secretName: main-server-tls
                defaultMode: 288
          serviceAccountName: saver
          serviceAccount: saver
