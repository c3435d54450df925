# docs/kubernetes.md has the procedures.

# The number of nodes. Pod NAME-K is node K, from 1. Run `stele node decommission` before you lower it.
replicas: 3
# The first nodes form the metadata quorum: this many, or all if there are fewer. The others join as observers.
# 1 needs replicas=1.
voters: 3

image:
  # No image is published: build deploy/Dockerfile, push it to your registry, and name it here. Empty: the image `stele`,
  # which you must have loaded on each machine.
  repository: ""
  tag: latest
  # sha256:..., which wins over the tag.
  digest: ""
  # Empty: IfNotPresent, or Never without a repository, because the name `stele` in a public registry is not ours.
  pullPolicy: ""
  # Names of Secrets.
  pullSecrets: []

# Settings of every node (docs/settings.md), such as `log.retention.hours: 24`. A change restarts the nodes.
# Put a number of more than 15 digits in quotes.
config: {}
# Settings of single nodes, by id, such as `"1": {broker.rack: a}`.
nodeConfig: {}

# Kubernetes does not let these change after the installation.
persistence:
  size: 10Gi
  # Empty: the default class. Use block storage or local disks, not NFS.
  storageClass: ""

# A node keeps to three quarters of the memory limit, and the page cache gets the rest. It runs one network thread for
# each CPU of the limit, or else of the request, up to 8.
resources:
  requests:
    cpu: 500m
    memory: 1Gi
  limits:
    memory: 1Gi

tls:
  # A Secret with tls.crt, tls.key and ca.crt, as cert-manager writes it. Turns on TLS for every port.
  secretName: ""

auth:
  # A Secret with two keys. `credentials` has a line USER=PASSWORD for each user, the nodes' user first. `password` is
  # the password of `adminUser`. Turns on SASL for every listener.
  secretName: ""
  # The user of `stele` in the pods and of the chart's jobs.
  adminUser: admin
  # With ACLs, other users may do only what `acls` below or `stele acl add` allows.
  acls: true
  superUsers: [node, admin]

# A job applies these three after each installation and upgrade. It deletes nothing: a topic, config, user or ACL that
# you remove here stays in the cluster. Fewer partitions or another replication factor fail the upgrade.
#   - {name: orders, partitions: 6, replicas: 3, config: {retention.ms: 7d}}
topics: []
# SCRAM users beside those of auth.secretName. The password is in a Secret, under `key`, which is `password` by default.
#   - {name: app, secretName: app-login}
users: []
# The keys are the options of `stele acl add`. allow, deny, host, operation, topic, group and transactionalId take a
# string or a list; producer, consumer, cluster and prefixed take true.
#   - {allow: app, producer: true, topic: orders}
acls: []
# How long the job waits for the nodes. Keep it below Helm's --timeout, which is 5 minutes by default.
applyTimeoutSeconds: 240

# Logins with the tokens of an identity provider (docs/oauth.md), beside passwords. Needs auth.secretName, because the
# nodes log in to each other with a password.
oauth:
  # The provider's key set. Turns on OAUTHBEARER for every listener.
  jwksUrl: ""
  # The claims iss and aud that a token must have; one of the audiences is enough.
  issuer: ""
  audiences: []
  # The claims with the user name and with the groups, such as preferred_username and realm_access.roles.
  userClaim: sub
  groupsClaim: ""
  # A Secret whose ca.crt has the CAs of jwksUrl. Empty: those of the image.
  caSecretName: ""

# Tiered storage and backups (docs/tiering.md).
bucket:
  # s3://BUCKET/PREFIX. Empty: there is none.
  url: ""
  # The URL of a store other than AWS, and the bucket's region.
  endpoint: ""
  region: ""
  # A Secret with the key `credentials`, in the format of ~/.aws/credentials. The nodes read it again when it changes.
  # Empty: give the service account a role.
  secretName: ""
  # Back up every topic, the group offsets and the metadata.
  backup: false

# A Service for each node, for clients outside Kubernetes.
external:
  # none, NodePort or LoadBalancer.
  type: none
  # The host that clients are given; {node.id} stands for the node's id. For NodePort, an address of any machine of the
  # Kubernetes cluster. For LoadBalancer, a name that you point to each Service, such as stele-{node.id}.example.com.
  host: ""
  # Hosts of single nodes, by id, in place of `host`.
  hosts: {}
  # NodePort: the port of node 1. The other nodes follow.
  firstNodePort: 30901
  # LoadBalancer: the port of every Service, and the networks that may connect.
  port: 9094
  sourceRanges: []
  # The Services' externalTrafficPolicy. With Cluster, a node sees the address of a Kubernetes machine in place of the
  # client's. Local keeps the client's, but a node port then works only on the machine that runs the node's pod.
  trafficPolicy: Cluster
  # For each Service; {node.id} works in the values.
  annotations: {}
  # Without auth.secretName, whoever reaches these ports has full control.
  allowAnonymous: false

# Where broker.rack comes from.
#   zone  The pod's label topology.kubernetes.io/zone, which Kubernetes copies from its machine from version 1.35 on.
#   host  The name of the pod's machine.
#   none  Only `nodeConfig`.
rack: zone

# Whether nodes are spread evenly over zones, and kept on different machines: required, preferred or none.
spread:
  zones: preferred
  hosts: preferred

# RollingUpdate restarts one node at a time. With OnDelete, a change takes effect when you delete a pod.
updateStrategy: RollingUpdate
# How long a node must be in every ISR before its pod is ready. Keep it at or above the time for which DNS responses
# are cached (30 s in CoreDNS), so that clients can find a new pod before the next node hands it leaderships.
settleSeconds: 30
# A stopping node has half of this to hand over its partitions, and the rest to sync its logs.
terminationGracePeriodSeconds: 60

disruptionBudget:
  enabled: true

removalCheck:
  # Helm runs the check when `replicas` falls, and before a rollback. Argo CD and other users of `helm template` cannot
  # tell when it falls: set this after the first installation, and every upgrade runs the check.
  always: false
  # Also refuse `kubectl scale` to fewer nodes. Needs Kubernetes 1.30, and the right to create admission policies.
  denyKubectlScale: false

metrics:
  # Adds prometheus.io/scrape and its companions to the pods.
  annotations: true
  # For the Prometheus Operator.
  serviceMonitor:
    enabled: false
    labels: {}
    interval: 30s

# Limits who may connect. Only the nodes reach port 9093, and anyone reaches the external port.
networkPolicy:
  enabled: false
  # Entries of a NetworkPolicy's `from`, for port 9092 and for port 7837. Empty: every pod of the release's namespace.
  clients: []
  http: []

# The nodes do not call the Kubernetes API, and mount no token.
serviceAccount:
  create: false
  # Empty: the StatefulSet's name with `create`, or else the namespace's default account.
  name: ""
  annotations: {}

podSecurityContext:
  runAsNonRoot: true
  runAsUser: 7835
  runAsGroup: 7835
  fsGroup: 7835
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
securityContext:
  readOnlyRootFilesystem: true
  allowPrivilegeEscalation: false
  capabilities:
    drop: [ALL]

# The name of the StatefulSet and the Service. Empty: the release's name, with -stele unless it contains that word.
fullnameOverride: ""
clusterDomain: cluster.local
# For the pods and every other object, except the volume claims.
commonLabels: {}
podLabels: {}
podAnnotations: {}
# Override podAnnotations in the pods of the chart's Jobs. A sidecar that never exits keeps a Job from ending.
jobPodAnnotations: {}
nodeSelector: {}
tolerations: []
nodeAffinity: {}
priorityClassName: ""
# For instance STELED_SSL_KEY_PASSWORD from a Secret.
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
