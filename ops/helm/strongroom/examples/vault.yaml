# A KEK in Vault or OpenBao, with the Kubernetes login. Bind the Vault role to the chart's service
# account, which has the name of the StatefulSet. See docs/operations/key-services.md.
kek:
  services:
    - vault:https://vault.example.com:8200/transit/strongroom?auth=kubernetes&role=strongroom
