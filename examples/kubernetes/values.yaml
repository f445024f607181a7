# See docs/operations/kubernetes.md.

# Required: the image that you built from pkgconfig/Dockerfile, with its tag.
image: ""
imagePullSecrets: []

# Pod N is node N + 1. Remove a node from the cluster before you lower this number.
replicas: 3
# The first pods create the cluster, and the others join them. Fixed after installation.
initialNodes: 3

# cluster.zone comes from the pod's label topology.kubernetes.io/zone. If your Kubernetes does not copy
# that label from the node, set zoneLookup: it adds a ClusterRole and reads the label from the node.
zoneLookup: false
# If true, a pod stays pending rather than make the zones uneven.
requireZoneSpread: false

# How long a terminating pod keeps serving before it gets SIGTERM.
preStopSeconds: 10

# If true, the platform chooses user and groups, as OpenShift does. Otherwise they are 10001.
assignedUid: false
# Overrides fields of the pods' securityContext, such as runAsUser, runAsGroup and fsGroup.
podSecurityContext: {}

# A Secret with the keys joinToken and managerToken. If empty, the chart generates one.
existingSecret: ""

# The content of wk.yaml. The chart sets rootDir, the tokens, and the node's id and peers.
# The services and probes expect the default ports.
config:
  mode: release
  limits:
    # A load balancer can give all clients one address. Set a limit once the nodes see their own.
    maxConnectionsPerIp: 0
  proxyProtocol:
    trusted: [127.0.0.1]  # add the addresses of your ingress
  # What /route gives to clients: tcpAddr, wsAddr, wssAddr.
  external: {}
  # With addr: 0.0.0.0:5400, the service of the client ports also has the client API, and onSockets is true unless you set it.
  # Add selfService: true to let users manage their profiles and groups there, and page: true for the element <wkim-chat>.
  clientApi: {}
  # Attachments need either the volume of `files` below, or the settings of a bucket here under s3.
  # Never give a restored copy the original's volume or bucket.
  files:
    deleteAfter: 7d  # how long a file stays after its last message has gone; 0: for good
    minCharge: 8KiB  # a smaller upload counts as this much of its user's budget

# The service of the client ports. The HTTP API and the console stay inside Kubernetes.
service:
  type: ClusterIP
  annotations: {}

# To change the size later, see "Grow the volumes" in docs/operations/kubernetes.md.
storage:
  size: 20Gi
  className: ""

# Attachments on a volume that all pods share. It needs config.clientApi.addr, which serves them.
files:
  size: ""  # such as 100Gi: makes a ReadWriteMany claim; empty: none
  className: ""
  existingClaim: ""  # or a claim of your own
  # For a bucket instead: a Secret with the keys accessKey and secretKey, which keeps them out of `config`.
  bucketSecret: ""

# A CronJob that backs up the whole cluster to a volume of its own, with the attachments of `files`
# but not those of a bucket. See docs/operations/backup.md.
backup:
  schedule: ""  # such as "0 4 * * *"; empty: off
  keep: 7
  deadlineSeconds: 72000  # a job that takes longer is ended; keep it below the schedule's interval
  size: 100Gi
  className: ""
  existingClaim: ""

# A Job that restores a backup into a new installation. The services stay closed until you clear `from`.
restore:
  from: ""  # a folder or file on the backup volume, such as auto-2026-01-05T030000.000Z
  skipSeq: null  # for --skip-seq; by default, a million or more

resources:
  requests: {cpu: 500m, memory: 1Gi}
  limits: {memory: 2Gi}

podAnnotations:
  prometheus.io/scrape: "true"
  prometheus.io/port: "5300"
nodeSelector: {}
tolerations: []
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
clusterDomain: cluster.local
