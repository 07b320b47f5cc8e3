# A hosted kube-apiserver that keeps its data in an EtcdCluster: docs/guides/control-plane.md.
# The API server needs a few files of its own, which have nothing to do with etcd:
#   openssl req -x509 -newkey rsa:2048 -noenc -subj /CN=kube-apiserver -keyout tls.key -out tls.crt
#   openssl genrsa -out sa.key 2048
#   echo "$(openssl rand -hex 16),admin,admin,system:masters" >tokens.csv
#   kubectl create secret generic kube-apiserver --from-file=tls.key,tls.crt,sa.key,tokens.csv
apiVersion: etcd-ts.dev/v1alpha1
kind: EtcdCluster
metadata: { name: store }
spec:
  size: 3
  podTemplate:
    spec:
      resources:
        requests: { cpu: 250m, memory: 1Gi }
        limits: { memory: 1Gi }
  tls:
    peer: {}
    # The operator keeps the API server's certificate in the Secret store-client-tls.
    client: { clientCertAuth: true, commonName: kube-apiserver }
  etcdOptions: [--watch-progress-notify-interval=5s] # keeps the caches of quiet resources current
  # No maintenance.compaction: in a cluster without users, kube-apiserver compacts by itself.
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: kube-apiserver }
spec:
  selector:
    matchLabels: { app: kube-apiserver }
  template:
    metadata:
      labels: { app: kube-apiserver }
    spec:
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: kube-apiserver
          image: registry.k8s.io/kube-apiserver:v1.37.3
          command:
            - kube-apiserver
            # The Service, because the members' names change when one is replaced.
            - --etcd-servers=https://store.$(NAMESPACE).svc:2379
            - --etcd-cafile=/etc/etcd/ca.crt
            - --etcd-certfile=/etc/etcd/tls.crt
            - --etcd-keyfile=/etc/etcd/tls.key
            # The rest is about the least that an API server starts with.
            - --advertise-address=$(POD_IP)
            - --authorization-mode=RBAC
            - --token-auth-file=/etc/kube-apiserver/tokens.csv
            - --tls-cert-file=/etc/kube-apiserver/tls.crt
            - --tls-private-key-file=/etc/kube-apiserver/tls.key
            - --service-account-issuer=https://kubernetes.default.svc
            - --service-account-key-file=/etc/kube-apiserver/sa.key
            - --service-account-signing-key-file=/etc/kube-apiserver/sa.key
            - --service-cluster-ip-range=10.96.0.0/16
          env:
            - { name: NAMESPACE, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
            - { name: POD_IP, valueFrom: { fieldRef: { fieldPath: status.podIP } } }
          readinessProbe:
            httpGet: { scheme: HTTPS, port: 6443, path: /readyz }
            periodSeconds: 5
            timeoutSeconds: 5
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts: # without subPath, which would keep renewed certificates out
            - { name: etcd, mountPath: /etc/etcd, readOnly: true }
            - { name: own, mountPath: /etc/kube-apiserver, readOnly: true }
      volumes:
        - { name: etcd, secret: { secretName: store-client-tls } }
        - { name: own, secret: { secretName: kube-apiserver } }
