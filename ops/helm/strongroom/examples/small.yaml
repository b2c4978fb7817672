# A single node in 256 MiB. Lower the request together with the limit, because Kubernetes refuses a
# request above the limit. See docs/install.md#a-small-node.
kek:
  existingSecret: strongroom-kek
resources:
  requests: { cpu: 100m, memory: 256Mi }
  limits: { memory: 256Mi }
