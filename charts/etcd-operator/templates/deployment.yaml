apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "etcd-operator.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "etcd-operator.labels" . | nindent 4 }}
  {{- if not (include "etcd-operator.ownsCrd" .) }}
  annotations:
    etcd-ts.dev/crd-left-alone: "true"
  {{- end }}
spec:
  replicas: {{ .Values.replicas }}
  selector:
    matchLabels:
      {{- include "etcd-operator.selectorLabels" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- with .Values.podLabels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        {{- include "etcd-operator.labels" . | nindent 8 }}
        # The NetworkPolicy of a cluster admits the operator by this label.
        etcd-ts.dev/operator: "true"
      {{- with .Values.podAnnotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: {{ include "etcd-operator.serviceAccountName" . }}
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . }}
      {{- end }}
      {{- $context := dict "runAsNonRoot" true "seccompProfile" (dict "type" "RuntimeDefault") }}
      {{- if not (include "etcd-operator.assignedUserIds" .) }}
      {{- $context = merge $context (dict "runAsUser" 65532 "runAsGroup" 65532) }}
      {{- end }}
      {{- range $field, $value := .Values.podSecurityContext }}
      {{- $context = set $context $field $value }}
      {{- end }}
      securityContext:
        {{- toYaml $context | nindent 8 }}
      terminationGracePeriodSeconds: 15
      containers:
        - name: operator
          image: {{ include "etcd-operator.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command: [etcd-ts, operator]
          args:
            - --default-image={{ default (include "etcd-operator.image" .) .Values.defaultMemberImage }}
            {{- with .Values.watchNamespaces }}
            - --watch-namespace={{ join "," . }}
            {{- end }}
            {{- with include "etcd-operator.sharedLeaseNamespace" . }}
            - --shared-lease-namespace={{ . }}
            {{- end }}
            - --fast-failover={{ .Values.fastFailover }}
            {{- if include "etcd-operator.assignedUserIds" . }}
            - --assigned-user-ids=true
            {{- end }}
            - --leader-elect=true
            - --leader-election-namespace={{ .Release.Namespace }}
            - --leader-election-name={{ include "etcd-operator.fullname" . }}
            - --metrics-address=:8080
            - --health-address=:8081
            - --log-level={{ .Values.logLevel }}
          # These are variables, because older images reject unknown flags.
          env:
            - name: ETCD_TS_OPERATOR_MAX_CONCURRENT_COPIES
              value: {{ .Values.maxConcurrentCopies | default 20 | int | quote }}
            - name: ETCD_TS_OPERATOR_ENDPOINT_SYNC_WAIT
              value: {{ .Values.endpointSyncWait | default "70s" | quote }}
            - name: ETCD_TS_OPERATOR_SECRET_SYNC_WAIT
              value: {{ .Values.secretSyncWait | default "120s" | quote }}
          {{- with .Values.defaultMemberRequests }}
            - name: ETCD_TS_OPERATOR_DEFAULT_CPU_REQUEST
              value: {{ .cpu | default "" | quote }}
            - name: ETCD_TS_OPERATOR_DEFAULT_MEMORY_REQUEST
              value: {{ .memory | default "" | quote }}
          {{- end }}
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
          {{- with .Values.resources }}
          resources:
            {{- toYaml . | nindent 12 }}
          {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- if .Values.affinity }}
      affinity:
        {{- toYaml .Values.affinity | nindent 8 }}
      {{- else }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              {{- include "etcd-operator.selectorLabels" . | nindent 14 }}
      {{- end }}
