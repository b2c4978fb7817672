{{/* The names of pods add up to 9 characters, and their labels 11 more. */}}
{{- define "strongroom.name" -}}
{{- $name := ternary .Release.Name (printf "%s-strongroom" .Release.Name) (contains "strongroom" .Release.Name) -}}
{{- $name | trunc 43 | trimSuffix "-" -}}
{{- end }}

{{/* Not empty if the chart runs its own etcd. */}}
{{- define "strongroom.ownsEtcd" -}}
{{- if and .Values.cluster.enabled (not .Values.etcd.endpoints) }}yes{{ end -}}
{{- end }}

{{- define "strongroom.etcdSecret" -}}
{{- if .Values.etcd.tlsSecret }}{{ .Values.etcd.tlsSecret }}
{{- else if include "strongroom.ownsEtcd" . }}{{ include "strongroom.name" . }}-etcd
{{- end -}}
{{- end }}

{{- define "strongroom.etcdDomain" -}}
{{ include "strongroom.name" . }}-etcd.{{ .Release.Namespace }}.svc
{{- end }}

{{- define "strongroom.passwordSecret" -}}
{{ .Values.auth.existingSecret | default (include "strongroom.name" .) }}
{{- end }}

{{/* The following ones take a list of the root and a component: "node" or "etcd". */}}
{{- define "strongroom.labels" -}}
app.kubernetes.io/name: strongroom
app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{- define "strongroom.pod" -}}
{{- $values := (first .).Values -}}
enableServiceLinks: false
automountServiceAccountToken: false
securityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
imagePullSecrets: {{ toJson $values.imagePullSecrets }}
nodeSelector: {{ toJson $values.nodeSelector }}
tolerations: {{ toJson $values.tolerations }}
{{- $labels := include "strongroom.labels" . | fromYaml }}
{{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" $labels) }}
affinity:
  podAntiAffinity:
    {{- if eq $values.antiAffinity "required" }}
    requiredDuringSchedulingIgnoredDuringExecution: [{{ toJson $term }}]
    {{- else }}
    preferredDuringSchedulingIgnoredDuringExecution:
      - { weight: 100, podAffinityTerm: {{ toJson $term }} }
    {{- end }}
{{- end }}

{{- define "strongroom.budget" -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "strongroom.name" (first .) }}-{{ last . }}
  labels: {{- include "strongroom.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "strongroom.labels" . | nindent 6 }}
{{- end }}

{{- define "strongroom.container" -}}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  readOnlyRootFilesystem: true
  allowPrivilegeEscalation: false
  capabilities: { drop: [ALL] }
{{- end }}

{{/* Takes `persistence` values by claim name. Kubernetes keeps the claims of a deleted release. */}}
{{- define "strongroom.claims" -}}
volumeClaimTemplates:
  {{- range $claim, $persistence := . }}
  - metadata: { name: {{ $claim }} }
    spec:
      accessModes: [ReadWriteOnce]
      resources: { requests: { storage: {{ $persistence.size }} } }
      {{- with $persistence.storageClass }}
      storageClassName: {{ . }}
      {{- end }}
  {{- end }}
{{- end }}

{{/*
Not empty if the state directory has its own volume. Kubernetes cannot add a claim to an existing
StatefulSet, so one without that claim keeps the state directory on the volume of the data.
*/}}
{{- define "strongroom.hasStateVolume" -}}
{{- $existing := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "strongroom.name" .) }}
{{- if $existing }}
{{- range $existing.spec.volumeClaimTemplates }}{{ if eq .metadata.name "state" }}yes{{ end }}{{ end }}
{{- else if .Values.statePersistence.enabled }}yes
{{- end }}
{{- end }}
