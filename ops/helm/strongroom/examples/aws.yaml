# Amazon EKS: a KEK in AWS KMS, and a backup in a bucket that requires server-side encryption. The
# role needs the permissions in docs/operations/key-services.md and docs/operations/backup.md.
kek:
  services:
    - aws:arn:aws:kms:eu-west-1:111122223333:key/1234abcd-12ab-34cd-56ef-1234567890ab
serviceAccount:
  annotations:
    eks.amazonaws.com/role-arn: arn:aws:iam::111122223333:role/strongroom
backup:
  destination: s3://backups/rooms
  sse: AES256
env:
  - { name: AWS_REGION, value: eu-west-1 }
