# A backup to the company's own S3 service, through a forward proxy and with a private certificate
# authority. The Secret s3-credentials has AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, which may not
# delete. See docs/operations/certificates.md.
kek:
  existingSecret: strongroom-kek
backup:
  destination: s3://backups/rooms
  endpoint: https://s3.example.com
  addressing: path
  appendOnly: true
envFrom:
  - secretRef: { name: s3-credentials }
env:
  - { name: HTTPS_PROXY, value: "http://proxy.example.com:3128" }
  - { name: NO_PROXY, value: ".svc,.cluster.local,10.0.0.0/8" }
  - { name: NODE_EXTRA_CA_CERTS, value: /etc/company/ca.crt }
extraVolumes:
  - { name: company, configMap: { name: company-ca } }
extraVolumeMounts:
  - { name: company, mountPath: /etc/company, readOnly: true }
