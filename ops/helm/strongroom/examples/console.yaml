# The web console behind an ingress controller. See docs/operations/console.md.
kek:
  existingSecret: strongroom-kek
console:
  url: https://ops.example.com/db
  tlsSecret: strongroom-console-tls
networkPolicy:
  console:
    - namespaceSelector:
        matchLabels: { kubernetes.io/metadata.name: ingress-nginx }
extraObjects:
  - apiVersion: networking.k8s.io/v1
    kind: Ingress
    metadata:
      name: '{{ include "strongroom.name" . }}-console'
      annotations:
        nginx.ingress.kubernetes.io/backend-protocol: HTTPS
        nginx.ingress.kubernetes.io/proxy-body-size: 8m
        nginx.ingress.kubernetes.io/proxy-read-timeout: "3600"
    spec:
      ingressClassName: nginx
      tls: [{ hosts: [ops.example.com], secretName: ops-tls }]
      rules:
        - host: ops.example.com
          http:
            paths:
              - path: /db
                pathType: Prefix
                backend:
                  service:
                    name: '{{ include "strongroom.name" . }}-console'
                    port: { name: console }
