# Google Kubernetes Engine: a KEK in Cloud KMS, with Workload Identity. See
# docs/operations/key-services.md.
kek:
  services:
    - gcp:projects/example/locations/europe-west3/keyRings/strongroom/cryptoKeys/kek-1
serviceAccount:
  annotations:
    iam.gke.io/gcp-service-account: strongroom@example.iam.gserviceaccount.com
