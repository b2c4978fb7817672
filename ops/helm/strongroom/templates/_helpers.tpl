{{/* The names of pods add up to 9 characters, and their labels 11 more. */}}
{{- define "strongroom.name" -}}
{{- $name := ternary .Release.Name (printf "%s-strongroom" .Release.Name) (contains "strongroom" .Release.Name) -}}
{{- .Values.fullnameOverride | default $name | trunc 43 | trimSuffix "-" -}}
{{- end }}

{{/* Not empty if the chart runs its own etcd. */}}
{{- define "strongroom.ownsEtcd" -}}
{{- if and .Values.cluster.enabled (not .Values.etcd.endpoints) }}yes{{ end -}}
{{- end }}

{{/* The numbers of the groups that run, separated by spaces. */}}
{{- define "strongroom.groups" -}}
{{- $count := ternary (.Values.cluster.groups | default 1) 1 .Values.cluster.enabled }}
{{- $removed := .Values.cluster.removedGroups | default list | toStrings }}
{{- range until (int $count) }}{{ if not (has (toString .) $removed) }}{{ . }} {{ end }}{{ end }}
{{- end }}

{{/* Takes a group's number. Group 0 has no suffix, so that adding groups renames nothing. */}}
{{- define "strongroom.suffix" -}}
{{- if ne . "0" }}-g{{ . }}{{ end -}}
{{- end }}

{{/*
Takes a list of the root and a group's number. Returns the `endpoints` and the `tlsSecret` of that
group's etcd as JSON, with `isOwn` if the chart runs it. "directory" stands for the directory.
*/}}
{{- define "strongroom.etcdOf" -}}
{{- $root := first . }}
{{- $etcd := $root.Values.etcd }}
{{- $name := include "strongroom.name" $root }}
{{- $existing := get ($etcd.homes | default dict) (last .) | default $etcd }}
{{- if $existing.endpoints }}
{{- toJson (dict "endpoints" $existing.endpoints "tlsSecret" ($existing.tlsSecret | default $etcd.tlsSecret)) }}
{{- else }}
{{- $suffix := include "strongroom.suffix" (last . | replace "directory" "0") }}
{{- $urls := list }}
{{- range until (int $etcd.members) }}
{{- $urls = append $urls (printf "https://%s-etcd%s-%d.%s:2379" $name $suffix . (include "strongroom.etcdDomain" $root)) }}
{{- end }}
{{- toJson (dict "endpoints" $urls "tlsSecret" ($etcd.tlsSecret | default (print $name "-etcd")) "isOwn" true) }}
{{- end }}
{{- end }}

{{- define "strongroom.etcdDomain" -}}
{{ include "strongroom.name" . }}-etcd.{{ .Release.Namespace }}.svc
{{- end }}

{{- define "strongroom.passwordSecret" -}}
{{ .Values.auth.existingSecret | default (include "strongroom.name" .) }}
{{- end }}

{{- define "strongroom.passwordKey" -}}
{{ ternary .Values.auth.key "password" (ne .Values.auth.existingSecret "") }}
{{- end }}

{{- define "strongroom.serviceAccount" -}}
{{- if .Values.serviceAccount.name }}{{ .Values.serviceAccount.name }}
{{- else if .Values.serviceAccount.create }}{{ include "strongroom.name" . }}
{{- else }}default
{{- end -}}
{{- end }}

{{/* `true` if the nodes get their service account's token, which Vault's Kubernetes login needs. */}}
{{- define "strongroom.mountsToken" -}}
{{- $chosen := toString .Values.serviceAccount.automountToken }}
{{- if eq $chosen "auto" }}
{{- contains "auth=kubernetes" (toJson (list .Values.kek.services .Values.config .Values.env)) }}
{{- else }}{{ $chosen }}
{{- end }}
{{- end }}

{{/* The settings of all pods. OpenShift assigns the ids itself, and refuses any others. */}}
{{- define "strongroom.pod" -}}
{{- $openShift := toString .Values.openShift }}
{{- $context := .Values.podSecurityContext | default dict }}
{{- if or (eq $openShift "true") (and (eq $openShift "auto") (.Capabilities.APIVersions.Has "security.openshift.io/v1")) }}
{{- $context = omit $context "runAsUser" "runAsGroup" "fsGroup" }}
{{- end -}}
enableServiceLinks: false
securityContext: {{ toJson $context }}
{{- range $key, $value := pick .Values "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" }}
{{- if $value }}
{{ $key }}: {{ toJson $value }}
{{- end }}
{{- end }}
{{- end }}

{{/* Takes a list of the root and the values of an image. */}}
{{- define "strongroom.container" -}}
{{- $root := first . }}
{{- $image := last . -}}
image: "{{ $image.repository }}:{{ $image.tag | default $root.Chart.AppVersion }}{{ with $image.digest }}@{{ . }}{{ end }}"
imagePullPolicy: {{ $root.Values.image.pullPolicy }}
securityContext: {{ $root.Values.securityContext | default dict | toJson }}
{{- end }}

{{/* The following ones take a list that begins with the root and a component, such as "node". */}}
{{- define "strongroom.labels" -}}
app.kubernetes.io/name: strongroom
app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}
app.kubernetes.io/component: {{ index . 1 }}
{{- end }}

{{/* Also takes a suffix for the name, and optionally annotations. */}}
{{- define "strongroom.metadata" -}}
{{- $root := first . }}
{{- $labels := merge (include "strongroom.labels" . | fromYaml) $root.Values.commonLabels }}
{{- $metadata := dict "name" (print (include "strongroom.name" $root) (index . 2)) "namespace" $root.Release.Namespace "labels" $labels }}
{{- with and (gt (len .) 3) (last .) }}{{ $_ := set $metadata "annotations" . }}{{ end }}
{{- toJson $metadata }}
{{- end }}

{{/* Also takes a group's number. Returns the labels of that group's pods as JSON. */}}
{{- define "strongroom.groupLabels" -}}
{{- $labels := include "strongroom.labels" . | fromYaml }}
{{- if ne (index . 2) "0" }}{{ $_ := set $labels "strongroom/group" (index . 2) }}{{ end }}
{{- toJson $labels }}
{{- end }}

{{/*
Also takes a group's number. Selects only that group's pods. Those of group 0 have no label for it,
because the selector of an existing StatefulSet cannot change.
*/}}
{{- define "strongroom.groupSelector" -}}
{{- $selector := dict "matchLabels" (include "strongroom.groupLabels" . | fromJson) }}
{{- if eq (index . 2) "0" }}
{{- $_ := set $selector "matchExpressions" (list (dict "key" "strongroom/group" "operator" "DoesNotExist")) }}
{{- end }}
{{- toJson $selector }}
{{- end }}

{{/* Also takes a group's number, and the values with `affinity` and `topologySpreadConstraints`. */}}
{{- define "strongroom.placement" -}}
{{- $own := last . }}
{{- $selector := include "strongroom.groupSelector" . | fromJson }}
{{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $selector }}
{{- $apart := dict "preferredDuringSchedulingIgnoredDuringExecution" (list (dict "weight" 100 "podAffinityTerm" $term)) }}
{{- if eq (first .).Values.antiAffinity "required" }}
{{- $apart = dict "requiredDuringSchedulingIgnoredDuringExecution" (list $term) }}
{{- end -}}
affinity: {{ merge (deepCopy $own.affinity) (dict "podAntiAffinity" $apart) | toJson }}
{{- with $own.topologySpreadConstraints }}
topologySpreadConstraints:
  {{- range . }}
  - {{ ternary . (merge (dict "labelSelector" $selector) .) (hasKey . "labelSelector") | toJson }}
  {{- end }}
{{- end }}
{{- end }}

{{/* Also takes a group's number. */}}
{{- define "strongroom.budget" -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{ include "strongroom.metadata" (append (initial .) (print "-" (index . 1) (include "strongroom.suffix" (last .)))) }}
spec:
  maxUnavailable: 1
  selector: {{ include "strongroom.groupSelector" . }}
{{- end }}

{{/*
Takes `persistence` values by claim name. Kubernetes keeps the claims of a deleted release. It also
fills in the kind and the volume mode, so Argo CD would report a difference without them.
*/}}
{{- define "strongroom.claims" -}}
volumeClaimTemplates:
  {{- range $claim, $persistence := . }}
  - apiVersion: v1
    kind: PersistentVolumeClaim
    metadata: { name: {{ $claim }} }
    spec:
      volumeMode: Filesystem
      accessModes: [ReadWriteOnce]
      resources: { requests: { storage: {{ $persistence.size }} } }
      {{- with $persistence.storageClass }}
      storageClassName: {{ . }}
      {{- end }}
  {{- end }}
{{- end }}

{{/*
Takes a list of the root and the name of a StatefulSet. Not empty if the state directory has its own
volume. Kubernetes cannot add a claim to an existing StatefulSet, so one without that claim keeps
the state directory on the volume of the data.
*/}}
{{- define "strongroom.hasStateVolume" -}}
{{- $existing := lookup "apps/v1" "StatefulSet" (first .).Release.Namespace (last .) }}
{{- if $existing }}
{{- range $existing.spec.volumeClaimTemplates }}{{ if eq .metadata.name "state" }}yes{{ end }}{{ end }}
{{- else if (first .).Values.statePersistence.enabled }}yes
{{- end }}
{{- end }}

{{/*
Fails if `config` contains credentials. The pods show its checksum, with which anyone who may list
them could confirm a guessed password. A line may be one of redis.conf, or a member of a JSON object.
*/}}
{{- define "strongroom.refuseCredentials" -}}
{{- $config := .Values.config | default "" }}
{{- $start := ternary `["']` `(?m)^[ \t]*["']?` (hasPrefix "{" (trim $config)) }}
{{- $remedies := dict "requirepass" "Name its Secret in auth.existingSecret" "requirepass-digest" "Name the password's Secret in auth.existingSecret" }}
{{- range list "etcd-password" "directory-etcd-password" "sentinel-password" "tls-key-file-pass" }}
{{- $_ := set $remedies . (printf "Put it into a Secret as STRONGROOM_%s, and name that in envFrom" (upper . | replace "-" "_")) }}
{{- end }}
{{- range list "masterauth" "primaryauth" "tls-client-key-file-pass" }}
{{- $_ := set $remedies . "Delete the line, which has no effect" }}
{{- end }}
{{- range $setting, $remedy := $remedies }}
{{- /* An empty value is no password. */}}
{{- if regexMatch (printf `(?i)%s%s["']?[ \t:]+(["'][^"'\n]|[^"'\s:])` $start $setting) $config }}
{{- fail (printf "config contains %s, which the checksum in the pods' annotations would expose to guessing; nothing was changed. %s" $setting $remedy) }}
{{- end }}
{{- end }}
{{- $user := ternary `(?s)"user"\s*:.*` `(?m)^[ \t]*["']?user["']?[ \t].*` (hasPrefix "{" (trim $config)) }}
{{- if regexMatch (printf `(?i)%s[ \t"']([<>]\S|[#!][0-9a-f]{64})` $user) $config }}
{{- fail "config contains a user's password or its digest, which the checksum in the pods' annotations would expose to guessing; nothing was changed. Move all user lines to a file users.acl, run: kubectl create secret generic strongroom-users --from-file=users.acl, and pass --set auth.aclSecret=strongroom-users" }}
{{- end }}
{{- if regexMatch `(?m)^[ \t]*[^#\s].*://[^/\s:@]*:[^/\s@]+@` $config }}
{{- fail "config contains a URL with a password, which the checksum in the pods' annotations would expose to guessing; nothing was changed. Put the credentials into a Secret, and name that in envFrom" }}
{{- end }}
{{- end }}
