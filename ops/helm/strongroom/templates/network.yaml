{{- $name := include "strongroom.name" . }}
{{- $labels := include "strongroom.labels" (list . "node") | fromYaml | toJson }}
apiVersion: v1
kind: Service
metadata: {{ include "strongroom.metadata" (list . "node" "" .Values.service.annotations) }}
spec:
  type: {{ .Values.service.type }}
  {{- with .Values.service.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  selector: {{ $labels }}
  ports:
    - { name: redis, port: 6380, targetPort: redis }
    {{- if .Values.sqs.enabled }}
    - { name: sqs, port: 9324, targetPort: sqs }
    {{- end }}
    {{- if .Values.sentinel.enabled }}
    - { name: sentinel, port: 26379, targetPort: sentinel }
    {{- end }}
---
# The names of the pods. Nodes must find each other before they are ready.
apiVersion: v1
kind: Service
metadata: {{ include "strongroom.metadata" (list . "node" "-nodes") }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{ $labels }}
  ports:
    - { name: peers, port: 6382 }
    - { name: metrics, port: 6383 }
{{- if .Values.console.tlsSecret }}
---
# A session exists on only one node. The console is most useful while that node is not ready.
apiVersion: v1
kind: Service
metadata: {{ include "strongroom.metadata" (list . "console" "-console") }}
spec:
  publishNotReadyAddresses: true
  selector: { statefulset.kubernetes.io/pod-name: {{ $name }}-{{ .Values.console.node }} }
  ports:
    - { name: console, port: 6381, targetPort: console, appProtocol: https }
{{- end }}
{{- if .Values.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{ include "strongroom.metadata" (list . "node" "") }}
spec:
  podSelector: { matchLabels: {{ $labels }} }
  ingress:
    - { ports: [{ port: 6380 }], from: {{ toJson .Values.networkPolicy.clients }} }
    {{- if .Values.sqs.enabled }}
    - { ports: [{ port: 9324 }], from: {{ toJson .Values.networkPolicy.clients }} }
    {{- end }}
    {{- if .Values.sentinel.enabled }}
    - { ports: [{ port: 26379 }], from: {{ toJson .Values.networkPolicy.clients }} }
    {{- end }}
    - { ports: [{ port: 6382 }], from: [{ podSelector: { matchLabels: {{ $labels }} } }] }
    {{- if .Values.serviceMonitor.enabled }}
    - { ports: [{ port: 6383 }], from: {{ toJson .Values.networkPolicy.monitors }} }
    {{- end }}
    {{- if .Values.console.tlsSecret }}
    - { ports: [{ port: 6381 }], from: {{ toJson .Values.networkPolicy.console }} }
    {{- end }}
    {{- range .Values.networkPolicy.extraIngress }}
    - {{ toJson . }}
    {{- end }}
{{- end }}
{{- if .Values.serviceMonitor.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
{{- $metadata := include "strongroom.metadata" (list . "node" "") | fromJson }}
metadata: {{ merge $metadata (dict "labels" .Values.serviceMonitor.labels) | toJson }}
spec:
  selector: { matchLabels: {{ $labels }} }
  endpoints:
    - port: metrics
      interval: {{ .Values.serviceMonitor.interval }}
      {{- if not (contains "strongroom" $name) }}
      # The alert StrongroomNodeDown selects the jobs with this word in their name.
      relabelings: [{ action: replace, targetLabel: job, replacement: {{ $name }}-strongroom }]
      {{- end }}
{{- end }}
