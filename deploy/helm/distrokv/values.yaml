# docs/operations/kubernetes.md shows these values in use. `helm upgrade --reuse-values` does not see the defaults of a
# newer chart, so the templates treat a missing value like its default here.

# The name of the StatefulSet and the client service, and the prefix of the other objects. If empty, it is the name of
# the release. It cannot change after the installation.
fullnameOverride: ''

# The container image. Build it from deploy/container/Containerfile. Quote a tag that looks like a number, because YAML
# reads 1.10 as 1.1.
image:
  repository: distrokv
  tag: 0.9.0
  pullPolicy: IfNotPresent

# Secrets for a private registry, such as [{ name: registry-credentials }].
imagePullSecrets: []

# The number of members, at most 15. 3 members tolerate one failure, and 5 tolerate two. The cluster follows this value
# when you change it with `helm upgrade`.
members: 3

# Whether empty volumes may form a new, empty cluster: true, false, or auto for "until the first `helm upgrade`".
# With `restore` and a backup target, auto means false.
bootstrap: auto

# Whether the cluster recovers by itself when a majority of the volumes is lost. It continues from the best surviving
# member, or else from the latest backup, so recent writes can be lost. If false, the members wait.
restore: false

# An existing Secret whose entry `secret` holds at least 16 random bytes, with which members prove that they belong to
# the cluster. If empty, the chart generates one. It is not used with TLS on the peer port.
membershipSecret: ''

# The persistent volume of each member. Kubernetes does not allow these values to change after the installation.
# To enlarge a volume, edit its claim.
storage:
  size: 10Gi
  # The StorageClass. If empty, the cluster's default is used.
  className: ''

# Resource requests and limits of each member.
resources:
  requests: { cpu: 500m, memory: 1Gi }
  limits: { memory: 1Gi }

# Mutual TLS on the client port and on the peer port. TLS on the peer port cannot be switched after the installation.
tls:
  # Existing Secrets with tls.crt, tls.key and ca.crt. The certificates must allow both server and client
  # authentication. Use a separate CA for each Secret.
  clientSecret: ''
  peerSecret: ''
  # Alternatively, cert-manager issues the certificates, from a new CA for each port.
  certManager:
    client: false
    peer: false
    # An issuer to use for the client port instead of a new CA, such as { kind: ClusterIssuer, name: internal }.
    issuerRef: {}
    # Additional names under which clients reach the cluster.
    dnsNames: []

auth:
  # An existing Secret whose entry `password` is the password of root. If set, authentication is enabled.
  secret: ''
  # Whether a new release that has neither that Secret nor TLS on the client port gets a generated password, in the
  # Secret NAME-generated-auth. If false, every pod can use such a release. `helm template` cannot generate
  # a password, so it fails unless you set that Secret, enable TLS on the client port, or set this to false.
  generate: true

auditLog:
  # Each member keeps an audit log of at most 1,000 MiB in /data/audit, on its own volume.
  enabled: false

# Continuous backup.
backup:
  # s3://BUCKET/PREFIX, or a directory that all members share through a ReadWriteMany volume in extraVolumes.
  to: ''
  # An existing Secret whose entry `backup.key` holds the encryption keys.
  keySecret: ''

# Scheduled etcd snapshots, which a CronJob saves with `distrokv snapshot save`.
copies:
  # An existing PersistentVolumeClaim for the snapshot files. If empty, no CronJob is created.
  claim: ''
  # The schedule, in cron syntax.
  schedule: '0 * * * *'
  # The number of snapshots to retain.
  keep: 48
  # A Job that takes longer than this fails.
  deadlineSeconds: 3600
  # Resource requests and limits of the Job. If empty, they are those of a member.
  resources: {}

# Fills the first volume of a new release with chosen data. While `snapshot` or `backup` is set, a Job runs instead of the
# members.
restoreFrom:
  # The name of a snapshot file in copies.claim.
  snapshot: ''
  # A backup target.
  backup: ''
  # Additional flags for the restore command, such as --at=2026-03-01T12:30:00Z.
  args: []

# Additional flags for `distrokv server`. Your list replaces the default, so repeat the retention flag.
args:
  - --auto-compaction-retention=1h

# The name of a Secret whose entries become environment variables of the members, such as AWS_ACCESS_KEY_ID and
# AWS_SECRET_ACCESS_KEY for backups to S3.
variablesSecret: ''

# Additions to the members' pods and to the restore Job, in Kubernetes' own format.
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

# The service account of all pods. It needs no permissions in Kubernetes, and exists for cloud credentials.
serviceAccount:
  create: false
  # By default, the name of the release if `create` is true, and the namespace's default account if it is false.
  name: ''
  annotations: {}

# The client service.
service:
  type: ClusterIP
  annotations: {}

# A PodMonitor for the Prometheus Operator. The labels must match the podMonitorSelector of your Prometheus.
podMonitor:
  enabled: false
  labels: {}

# A NetworkPolicy that admits only members to the peer port.
networkPolicy:
  enabled: false

# Scheduling of the members. If `affinity` is empty, they prefer different nodes. If `topologySpreadConstraints` is
# empty, they prefer different zones. The node selector, the tolerations and the node affinity also apply to the Jobs.
# A constraint without a labelSelector applies to the members.
nodeSelector: {}
tolerations: []
affinity: {}
topologySpreadConstraints: []
priorityClassName: ''

podLabels: {}
podAnnotations: {}
# If not empty, replaces the default, which runs the pods as user and group 1000 and meets the restricted Pod Security
# Standard.
podSecurityContext: {}
