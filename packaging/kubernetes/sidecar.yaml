# An application with diskvd proxy as its sidecar, for the Helm release diskv. It needs Kubernetes 1.29 or later.
# Copy initContainers, volumes and the grace period into your own pods, and replace REGISTRY and VERSION.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: app
spec:
  selector:
    matchLabels: {app: app}
  template:
    metadata:
      labels: {app: app}
    spec:
      # The proxy stops after the application, and needs up to 11 s of this time. The application keeps the usual 30 s.
      terminationGracePeriodSeconds: 45
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532 # leave it out on OpenShift
        seccompProfile: {type: RuntimeDefault}
      initContainers:
        # With restartPolicy, it starts before the application and stops after it.
        - name: diskv-proxy
          restartPolicy: Always
          image: REGISTRY/diskv:VERSION
          command: [diskvd, proxy]
          env:
            - name: NAMESPACE # of the members
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
          args:
            # The certificate of the members has only their full names. They end with the value clusterDomain of the chart.
            - --members=diskv-0.diskv-members.$(NAMESPACE).svc.cluster.local:7379,diskv-1.diskv-members.$(NAMESPACE).svc.cluster.local:7379,diskv-2.diskv-members.$(NAMESPACE).svc.cluster.local:7379
            - --listen=127.0.0.1:6379
            - --http=:8379
            # For a group with TLS:
            # - --tls-ca-file=/etc/diskv/tls/ca.crt
          volumeMounts:
            - {name: diskv-ca, mountPath: /etc/diskv/tls, readOnly: true}
          ports:
            - {name: diskv-metrics, containerPort: 8379}
          # A readinessProbe on /readyz would take the whole pod out of its Service while the group is down.
          startupProbe:
            httpGet: {path: /livez, port: 8379}
            periodSeconds: 1
            failureThreshold: 30
          livenessProbe:
            httpGet: {path: /livez, port: 8379}
            timeoutSeconds: 5
          resources:
            requests: {cpu: 10m, memory: 64Mi}
            limits: {cpu: 1, memory: 512Mi} # for 128 MiB of --max-buffers, and some thousand connections
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
      containers:
        - name: app
          image: REGISTRY/app:1
          env:
            - name: REDIS_PASSWORD
              valueFrom:
                secretKeyRef: {name: diskv, key: password}
            - name: REDIS_URL
              value: redis://127.0.0.1:6379
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
      volumes:
        - name: diskv-ca
          secret:
            secretName: diskv-tls
            optional: true
            items: [{key: ca.crt, path: ca.crt}] # the members' private key stays out of the pod
