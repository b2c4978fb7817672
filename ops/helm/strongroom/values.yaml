# The folder `examples` has complete values for common setups.

# The name of the StatefulSet and the prefix of all other names. Default: from the release's name.
fullnameOverride: ""
# Added to all objects and pods.
commonLabels: {}

image:
  repository: localhost/strongroom
  # Default: the version of the chart.
  tag: ""
  # Pins the image, such as sha256:0123….
  digest: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# The key-encryption keys. At least one is needed, and any of them opens the data. The chart never
# creates or deletes one.
kek:
  # A Secret whose entry `key` has 32 random bytes. Never overwrite it: to change the KEK, follow
  # docs/install.md.
  existingSecret: ""
  key: kek
  # Further Secrets of that form, such as a spare KEK or the next one. Each is mounted as
  # /etc/strongroom/keks/SECRET/kek.
  otherSecrets: []
  # Key services, in the form of --kek, such as aws:ARN. See `serviceAccount` and `envFrom`.
  services: []

auth:
  # A Secret whose entry `key` has the password. Default: a hook creates one with a random password.
  existingSecret: ""
  key: password
  # A Secret whose entry `aclKey` is an ACL file with further users. After changing it, restart the
  # pods.
  aclSecret: ""
  aclKey: users.acl

tls:
  # A Secret with tls.crt and tls.key, as cert-manager writes it. Clients then need TLS. The nodes
  # pick up a renewal by themselves.
  existingSecret: ""
  # Clients need a certificate from the authority in its entry ca.crt.
  verifyClients: false

sqs:
  # Serves Amazon SQS clients on port 9324, with TLS if `tls` is set. They need an access key.
  enabled: false

sentinel:
  # Serves Sentinel clients on port 26379, with TLS if `tls` is set. The port has no password, unless
  # you set STRONGROOM_SENTINEL_PASSWORD in `env`.
  enabled: false

console:
  # The address at which browsers reach the console through a proxy, such as https://HOST/PATH.
  # This is enough for a proxy in `extraContainers`, which connects to 127.0.0.1:6381.
  url: ""
  # A Secret with tls.crt and tls.key. It opens the admin port to other pods, with TLS, and adds the
  # Service NAME-console for an ingress controller.
  tlsSecret: ""
  # The address that the port then listens on. Use "::" in an IPv6 cluster.
  bind: 0.0.0.0
  # The number of the pod that this Service leads to.
  node: 0

cluster:
  # Decide this before the first installation. A later change needs `maintenance`.
  enabled: false
  # The number of nodes in each group.
  nodes: 3
  # Each group has its own nodes and its own etcd, and clients of several groups need the cluster
  # mode. To add groups, send `CONFIG SET cluster-enabled yes`, raise the number, and then run
  # `strongroom cluster balance`. Never lower it.
  groups: 1
  # Groups that `strongroom cluster remove-group` has removed. They get no pods.
  removedGroups: []

# The pods run no node, so that commands can work on their volumes, such as a restore.
maintenance: false

etcd:
  # The https URLs of an existing etcd. It is the directory etcd, and holds the log of each group
  # that is not in `homes`. By default, the chart runs an etcd for each group, and the first of them
  # is the directory etcd.
  endpoints: []
  # Existing etcds for the logs of single groups, by group number. https:// needs `tlsSecret`.
  # Example: { "1": { endpoints: [https://etcd-b:2379], tlsSecret: etcd-b } }
  homes: {}
  # Only during a recovery: the pod of the last member with data, which then runs alone.
  survivor: ""
  # The beginning of the keys in etcd. Default: /strongroom/NAMESPACE/NAME.
  root: ""
  # A Secret with ca.crt, tls.crt and tls.key. Default for the chart's own etcd: a hook creates
  # one. For an existing etcd without client certificates, set `etcd-ca` in `config` instead.
  tlsSecret: ""
  image:
    repository: localhost/strongroom-etcd
    tag: ""
    digest: ""
  # 1, 3 or 5. It cannot change after the first installation.
  members: 3
  persistence:
    size: 16Gi
    storageClass: ""
  resources:
    requests: { cpu: 100m, memory: 512Mi }
    limits: { memory: 2Gi }
  # As the values of the same names below, which apply only to the nodes.
  affinity: {}
  topologySpreadConstraints: []
  podLabels: {}
  podAnnotations: {}

backup:
  # s3://BUCKET/PATH, or empty.
  destination: ""
  # The URL of a service that is compatible with S3.
  endpoint: ""
  # path or virtual. Default: virtual for Amazon S3, and path for another endpoint.
  addressing: ""
  # The server-side encryption that the bucket requires: AES256, aws:kms or aws:kms:dsse.
  sse: ""
  sseKey: ""
  # For credentials that may not delete. Run `strongroom backup cleanup` with other credentials.
  appendOnly: false
  # Instead of `destination`: a PersistentVolumeClaim. That of a cluster needs ReadWriteMany.
  existingClaim: ""
  # How far back a restore can go, such as 7d.
  keep: ""

# Further settings, as lines of redis.conf. Passwords belong in Secrets: see `auth` and `envFrom`.
config: ""
# For the first start after a restore, if the backup has other passwords, users or limits than this
# release: `stored` keeps those of the backup, and `startup` replaces them.
preferSettings: ""
# Variables of the nodes, such as the credentials of a cloud.
env: []
envFrom: []

# Additions to the pods of the nodes, in the form of a pod's spec. The mounts are for the node's own
# container.
extraVolumes: []
extraVolumeMounts: []
extraContainers: []
initContainers: []
# Further objects, such as an Ingress or an ExternalSecret. They may contain template expressions.
extraObjects: []

persistence:
  size: 8Gi
  storageClass: ""

# The state directory: the admin token, the audit log, and the record of which database the data
# volume holds. Leave it out of snapshots and copies of the data.
statePersistence:
  # false puts it on the volume of the data. An existing StatefulSet keeps its volumes.
  enabled: true
  size: 1Gi
  storageClass: ""

# The memory limit decides the size of the cache, the number of keys and the largest value. A single
# node also works with 256Mi; see examples/small.yaml.
resources:
  requests: { cpu: 250m, memory: 1Gi }
  limits: { memory: 1Gi }

serviceAccount:
  # false uses the existing account `name`.
  create: true
  # Default: the name of the StatefulSet.
  name: ""
  # Mounts the account's token into the nodes' pods. auto: only if a KEK has auth=kubernetes. Set it
  # to true for a sidecar that needs the token, such as Vault Agent.
  automountToken: auto
  # For a cloud's workload identity.
  annotations: {}

service:
  type: ClusterIP
  loadBalancerSourceRanges: []
  annotations: {}

# For all pods. Any user id works. The pods need an fsGroup to read their Secrets.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
# For all containers, except those that you add.
securityContext:
  readOnlyRootFilesystem: true
  allowPrivilegeEscalation: false
  capabilities: { drop: [ALL] }
# true omits the three ids above, so that OpenShift can assign them. auto detects OpenShift.
openShift: auto

# required: no two nodes of a group on one machine, and no two members of an etcd.
# preferred: where possible.
antiAffinity: preferred
nodeSelector: {}
tolerations: []
priorityClassName: ""
# The following values apply only to the nodes. `affinity` is merged with `antiAffinity`.
affinity: {}
# A constraint without a labelSelector selects the nodes of the same group.
topologySpreadConstraints: []
podLabels: {}
podAnnotations: {}
terminationGracePeriodSeconds: 30

networkPolicy:
  enabled: true
  # The sources that may connect as clients. Default: all pods of this namespace.
  clients:
    - podSelector: {}
  # The sources that may read the metrics. Default: all pods of all namespaces.
  monitors:
    - namespaceSelector: {}
  # The sources that may reach the console, with `console.tlsSecret`. Default: as for `monitors`.
  console:
    - namespaceSelector: {}
  # Further ingress rules, such as for the port of a sidecar.
  extraIngress: []

serviceMonitor:
  # Needs the Prometheus Operator. The nodes then serve /metrics without credentials.
  enabled: false
  interval: 30s
  labels: {}
