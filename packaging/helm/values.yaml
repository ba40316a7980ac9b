# NAME is the name of the release, followed by -diskv unless it contains diskv.

image:
  repository: localhost/diskv
  tag: "" # default: the version of the chart's application
  pullPolicy: IfNotPresent
  pullSecrets: [] # such as [{name: registry}]

# 3, 5 or 7. helm upgrade and helm rollback change the number while the group serves.
members: 3
# A pod is not ready for so long after its start, and a rollout or drain waits for it. DNS caches
# may have its old address for 30 seconds.
settleSeconds: 30
# Run the shardmasters of a sharded cluster instead of a group with keys.
shardmaster: false
# More flags of diskvd, such as ["--max-clients=20000"].
flags: []
# More sources of variables, such as [{secretRef: {name: s3-credentials}}].
envFrom: []

# An existing Secret with the keys password and secret. Default: NAME.
secret: ""
# An existing Secret with tls.crt, tls.key and ca.crt turns on TLS. The certificate must name
# *.NAME-members.NAMESPACE.svc.CLUSTER_DOMAIN, and the name that clients dial.
tlsSecret: ""
clusterDomain: cluster.local

storage:
  size: 10Gi # three times the data
  className: "" # default: that of the cluster

# An existing ReadWriteMany claim, which all members mount at /backups. S3 needs none.
backupClaim: ""
# Flags of diskvctl restore, only for helm template: see docs/install.md.
restore: []

# The data may take about two thirds of the memory limit.
resources:
  requests: {cpu: 500m, memory: 2Gi}
  limits: {memory: 2Gi}

# Members need nodes with different values of this label. With "", they may share a node.
spreadBy: kubernetes.io/hostname
nodeSelector: {}
tolerations: []
priorityClassName: ""
serviceAccountName: ""
podAnnotations: {}
