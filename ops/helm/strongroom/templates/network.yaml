{{- $name := include "strongroom.name" . }}
{{- $labels := include "strongroom.labels" (list . "node") | fromYaml | toJson }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
  annotations: {{ toJson .Values.service.annotations }}
spec:
  type: {{ .Values.service.type }}
  selector: {{ $labels }}
  ports:
    - { name: redis, port: 6380, targetPort: redis }
    {{- if .Values.sqs.enabled }}
    - { name: sqs, port: 9324, targetPort: sqs }
    {{- end }}
---
# The names of the pods. Nodes must find each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-nodes
  labels: {{ $labels }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{ $labels }}
  ports:
    - { name: peers, port: 6382 }
    - { name: metrics, port: 6383 }
{{- if .Values.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
spec:
  podSelector: { matchLabels: {{ $labels }} }
  ingress:
    - { ports: [{ port: 6380 }], from: {{ toJson .Values.networkPolicy.clients }} }
    {{- if .Values.sqs.enabled }}
    - { ports: [{ port: 9324 }], from: {{ toJson .Values.networkPolicy.clients }} }
    {{- end }}
    - { ports: [{ port: 6382 }], from: [{ podSelector: { matchLabels: {{ $labels }} } }] }
    {{- if .Values.serviceMonitor.enabled }}
    - { ports: [{ port: 6383 }], from: {{ toJson .Values.networkPolicy.monitors }} }
    {{- end }}
{{- end }}
{{- if .Values.serviceMonitor.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}
  labels: {{ merge (fromJson $labels) .Values.serviceMonitor.labels | toJson }}
spec:
  selector: { matchLabels: {{ $labels }} }
  endpoints: [{ port: metrics, interval: {{ .Values.serviceMonitor.interval }} }]
{{- end }}
