# Azure Kubernetes Service: a KEK in Key Vault, with a workload identity. See
# docs/operations/key-services.md.
kek:
  services:
    - azure:https://example.vault.azure.net/keys/kek1
serviceAccount:
  annotations:
    azure.workload.identity/client-id: 66666666-7777-8888-9999-000000000000
podLabels:
  azure.workload.identity/use: "true"
