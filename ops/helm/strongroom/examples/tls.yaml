# TLS for Redis, SQS and Sentinel clients, a password from your own Secret, and a backup on a volume.
kek:
  existingSecret: strongroom-kek
auth:
  existingSecret: strongroom-password
tls:
  existingSecret: strongroom-tls
sqs:
  enabled: true
sentinel:
  enabled: true
backup:
  existingClaim: strongroom-backup
  keep: 14d
config: |
  maxmemory 4gb
