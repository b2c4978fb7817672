image:
  repository: localhost/strongroom
  # Default: the version of the chart.
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# The key-encryption keys. At least one is needed, and any of them opens the data. The chart never
# creates or deletes one.
kek:
  # A Secret whose entry `key` has 32 random bytes.
  existingSecret: ""
  key: kek
  # Key services, in the form of --kek, such as aws-kms:ARN. See `serviceAccount` and `envFrom`.
  services: []

auth:
  # A Secret with the entry "password". Default: the chart creates one with a random password.
  # Tools that only render the chart, such as Argo CD, need this value and `etcd.tlsSecret`.
  existingSecret: ""

tls:
  # A Secret with tls.crt and tls.key, as cert-manager writes it. Clients then need TLS.
  existingSecret: ""
  # Clients need a certificate from the authority in its entry ca.crt.
  verifyClients: false

sqs:
  # Serves Amazon SQS clients on port 9324, with TLS if `tls` is set. They need an access key.
  enabled: false

cluster:
  # Decide this before the first installation. A later change needs `maintenance`.
  enabled: false
  nodes: 3

# The pods run no node, so that commands can work on their volumes, such as a restore.
maintenance: false

etcd:
  # The https URLs of an existing etcd. Default: the chart runs its own.
  endpoints: []
  # The beginning of the keys in etcd. Default: /strongroom/NAMESPACE/NAME.
  root: ""
  # A Secret with ca.crt, tls.crt and tls.key. Default for the chart's own etcd: the chart creates
  # one. Default for an existing etcd: no client certificate, and the authorities of Node.js.
  tlsSecret: ""
  image:
    repository: localhost/strongroom-etcd
    tag: ""
  # 1, 3 or 5. It cannot change after the first installation.
  members: 3
  persistence:
    size: 16Gi
    storageClass: ""
  resources:
    requests: { cpu: 100m, memory: 512Mi }
    limits: { memory: 2Gi }

backup:
  # s3://BUCKET/PATH, or empty.
  destination: ""
  # The URL of a service that is compatible with S3.
  endpoint: ""
  # Instead of `destination`: a PersistentVolumeClaim. That of a cluster needs ReadWriteMany.
  existingClaim: ""
  # How far back a restore can go, such as 7d.
  keep: ""

# Further settings, as lines of redis.conf.
config: ""
# Variables of the nodes, such as the credentials of a cloud.
env: []
envFrom: []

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

# The node sizes its cache by the limit of memory.
resources:
  requests: { cpu: 250m, memory: 1Gi }
  limits: { memory: 1Gi }

serviceAccount:
  # For a cloud's workload identity.
  annotations: {}

service:
  type: ClusterIP
  annotations: {}

# required: no two nodes on one machine, and no two members of etcd. preferred: where possible.
antiAffinity: preferred
nodeSelector: {}
tolerations: []
podLabels: {}
podAnnotations: {}

networkPolicy:
  enabled: true
  # The sources that may connect as clients. Default: all pods of this namespace.
  clients:
    - podSelector: {}
  # The sources that may read the metrics. Default: all pods of all namespaces.
  monitors:
    - namespaceSelector: {}

serviceMonitor:
  # Needs the Prometheus Operator. The nodes then serve /metrics without credentials.
  enabled: false
  interval: 30s
  labels: {}
