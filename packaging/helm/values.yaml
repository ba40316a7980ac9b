# NAME is the name of the release, followed by -diskv unless it contains diskv.
# docs/kubernetes.md has the procedures.

image:
  repository: localhost/diskv
  tag: "" # default: the version of the chart's application
  pullPolicy: IfNotPresent
  pullSecrets: [] # such as [{name: registry}]

# 3, 5 or 7, or 1 for staging. helm upgrade and helm rollback change the number while the group serves.
members: 3
# A job forms the group, unless it has ever existed. With false it never does, as you want before a restore.
form: true
# A pod is not ready for so long after its start, and a rollout or drain waits for it. DNS caches
# may have its old address for 30 seconds.
settleSeconds: 30
# Run the shardmasters of a sharded cluster instead of a group with keys.
shardmaster: false

# More flags of diskvd, such as ["--max-clients=20000"].
flags: []
# The text of a redis.conf, such as "maxmemory-policy allkeys-lru".
diskvConfig: ""
auth:
  # The text of an ACL file, such as "user shop on #HASH ~shop:* +@all". The default user belongs to the Secret.
  aclConfig: ""
# More variables for the members and the jobs, such as {AWS_REGION: eu-west-1}.
env: {}
# More sources of variables, such as [{secretRef: {name: s3-credentials}}].
envFrom: []

# An existing Secret with the keys password and secret. Default: NAME.
secret: ""
# An existing Secret with tls.crt, tls.key and ca.crt turns on TLS. The certificate must name
# *.NAME-members.NAMESPACE.svc.CLUSTER_DOMAIN, and the name that clients dial.
tlsSecret: ""
# enable or disable permits the stop that a running group needs to turn TLS on or off.
switchTLS: ""
clusterDomain: cluster.local

storage:
  size: 10Gi # three times the data
  className: "" # default: that of the cluster

# An existing ReadWriteMany claim, which all members mount at /backups. S3 needs none.
backupClaim: ""
# A CronJob that runs diskvctl backup verify.
verify:
  schedule: "" # such as "0 3 * * *"; default: no CronJob
  location: "" # that of --archive
  keySecret: "" # an existing Secret with the key backup.key, for an encrypted archive

# The data may take about two thirds of the memory limit.
resources:
  requests: {cpu: 500m, memory: 2Gi}
  limits: {memory: 2Gi}
tools:
  resources: {} # of the jobs that verify, undo, restore or recover; default: those of a member

checks:
  # Before an upgrade adds members or changes their nodes, the scheduler gets so long to find nodes for all.
  # Raise it for a slow autoscaler, together with Helm's --timeout. 0 skips that check.
  placementSeconds: 60

# Members need nodes with different values of this label. With "", they may share a node.
spreadBy: kubernetes.io/hostname
affinity: {} # in addition to spreadBy
topologySpreadConstraints: []
nodeSelector: {}
tolerations: []
priorityClassName: ""
# An existing account. The members get no token of it. The job that forms the group uses it to read the archive.
serviceAccountName: ""
podLabels: {} # also for the jobs
podAnnotations: {}
# For the pods of all jobs. A job with a classic sidecar never ends, so turn a service mesh off here, such as {linkerd.io/inject: disabled}.
jobAnnotations: {}
podSecurityContext: {runAsUser: 65532, runAsGroup: 65532, fsGroup: 65532} # for all pods
assignedIDs: false # true leaves those three ids out, for OpenShift, which assigns them itself
extraVolumes: [] # also for the jobs
extraVolumeMounts: []

# The Service for clients. It also offers the status page, at port 8379.
service:
  type: ClusterIP
  port: 7379
  nodePort: 0 # default: any
  clusterIP: ""
  annotations: {}
  loadBalancerClass: ""
  loadBalancerSourceRanges: []
  externalTrafficPolicy: ""

# Admits only the pods of diskv in this namespace, and these peers of a NetworkPolicy.
networkPolicy:
  enabled: false
  clients: [{podSelector: {}}] # for port 7379; default: the whole namespace
  monitoring: [] # for port 8379, such as [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}}]

# Objects for the Prometheus Operator.
metrics:
  serviceMonitor:
    enabled: false
    interval: 15s
    extraLabels: {}
    user: default # any user with +info
    passwordSecret: "" # an existing Secret with that user's password as the key password; default: secret
  prometheusRule:
    enabled: false # the rules cover all groups, so one release is enough
    extraLabels: {}
