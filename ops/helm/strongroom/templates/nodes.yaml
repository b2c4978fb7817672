{{- $name := include "strongroom.name" . }}
{{- $count := int (.Values.cluster.groups | default 1) }}
{{- $otherKeks := without (.Values.kek.otherSecrets | default list) .Values.kek.existingSecret | uniq }}
{{- if not (or .Values.kek.existingSecret $otherKeks .Values.kek.services) }}
{{- fail "Strongroom needs a key-encryption key; nothing was installed. Create one with: (set -C; umask 077; head -c 32 /dev/urandom >kek); kubectl create secret generic strongroom-kek --from-file=kek. Keep a copy of the file, and pass --set kek.existingSecret=strongroom-kek" }}
{{- end }}
{{- include "strongroom.refuseCredentials" . }}
{{- if and .Values.backup.destination .Values.backup.existingClaim }}
{{- fail "A backup has one destination; nothing was changed. Set only one of backup.destination and backup.existingClaim" }}
{{- end }}
{{- if and .Values.tls.verifyClients (not .Values.tls.existingSecret) }}
{{- fail "tls.verifyClients needs certificates; nothing was changed. Set tls.existingSecret, too" }}
{{- end }}
{{- if and .Values.console.tlsSecret (not .Values.console.url) }}
{{- fail "console.tlsSecret needs the address that browsers use; nothing was changed. Set console.url, too" }}
{{- end }}
{{- if and (not .Values.cluster.enabled) (or (gt $count 1) .Values.etcd.homes) }}
{{- fail "cluster.groups and etcd.homes need a cluster; nothing was changed. Set cluster.enabled=true, too" }}
{{- end }}
{{- if and (gt $count 1) .Values.sentinel.enabled }}
{{- fail "Sentinel clients cannot use several groups; nothing was changed. Switch them to the cluster mode, and set sentinel.enabled=false" }}
{{- end }}
{{- range concat (keys (.Values.etcd.homes | default dict)) (.Values.cluster.removedGroups | default list) }}
{{- if ge (int .) $count }}
{{- fail (printf "etcd.homes or cluster.removedGroups names group %d, but the last group is %d; nothing was changed. Correct the number, or raise cluster.groups" (int .) (sub $count 1)) }}
{{- end }}
{{- end }}
{{- $installed := lookup "apps/v1" "StatefulSet" .Release.Namespace $name | dig "metadata" "annotations" dict }}
{{- $countBefore := int (get $installed "strongroom/groups") }}
{{- if and (lt $count $countBefore) .Values.cluster.enabled }}
{{- fail (printf "cluster.groups was %d, and a lower number would stop groups that may own slots; nothing was changed. Pass all values again, or --reset-then-reuse-values. To remove a group, see cluster.removedGroups in docs/install.md" $countBefore) }}
{{- end }}
{{- $clustered := toString .Values.cluster.enabled }}
{{- $before := get $installed "strongroom/cluster" | default $clustered }}
{{- if and (ne $before $clustered) (not .Values.maintenance) }}
{{- fail (printf "cluster.enabled was %s, and the nodes could not open their data; nothing was changed. Pass all values again, or --reset-then-reuse-values. To convert the data, set maintenance=true and follow docs/operations/cluster.md" $before) }}
{{- end }}
{{- if .Values.serviceAccount.create }}
{{- $metadata := include "strongroom.metadata" (list . "node" "" .Values.serviceAccount.annotations) | fromJson }}
apiVersion: v1
kind: ServiceAccount
metadata: {{ set $metadata "name" (include "strongroom.serviceAccount" .) | toJson }}
{{- end }}
{{- if gt $count 1 }}
---
# A new installation starts in cluster mode. As a plain variable, this would restart existing pods.
apiVersion: v1
kind: ConfigMap
metadata: {{ include "strongroom.metadata" (list . "node" "-mode") }}
data: { cluster-enabled: "yes" }
{{- end }}
{{- $directory := include "strongroom.etcdOf" (list . "directory") | fromJson }}
{{- range $group := include "strongroom.groups" . | trim | splitList " " }}
{{- with $ }}
{{- $suffix := include "strongroom.suffix" $group }}
{{- $pods := list . "node" $group }}
{{- $home := include "strongroom.etcdOf" (list . $group) | fromJson }}
{{- $hasDirectory := and .Values.cluster.enabled (ne (toJson $home) (toJson $directory)) }}
{{- $etcdSecrets := dict "etcd" (and .Values.cluster.enabled $home.tlsSecret) "directory-etcd" (and $hasDirectory $directory.tlsSecret) }}
{{- range $setting, $etcd := dict "etcd-ca" (and .Values.cluster.enabled $home) "directory-etcd-ca" (and $hasDirectory $directory) }}
{{- $variable := print "STRONGROOM_" (upper $setting | replace "-" "_") }}
{{- $mayBeSet := or $.Values.envFrom (contains $variable (toJson $.Values.env)) (regexMatch (printf "(?im)^\\s*(%s|include)\\s" $setting) ($.Values.config | default "")) }}
{{- with $etcd }}
{{- if and (contains "https://" (toJson .endpoints)) (not .tlsSecret) (not $mayBeSet) }}
{{- fail (printf "The nodes need the authority that verifies %s; nothing was changed. Set etcd.tlsSecret, or %s in config" (first .endpoints) $setting) }}
{{- end }}
{{- end }}
{{- end }}
{{- $claims := dict "data" .Values.persistence }}
{{- if include "strongroom.hasStateVolume" (list . (print $name $suffix)) }}
{{- $_ := set $claims "state" .Values.statePersistence }}
{{- end }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {{ include "strongroom.metadata" (list . "node" $suffix (dict "strongroom/cluster" $clustered "strongroom/groups" (toString $count))) }}
spec:
  serviceName: {{ $name }}-nodes
  replicas: {{ ternary .Values.cluster.nodes 1 .Values.cluster.enabled }}
  # The founders of a cluster wait for each other.
  podManagementPolicy: Parallel
  selector: { matchLabels: {{ include "strongroom.groupLabels" $pods }} }
  template:
    metadata:
      labels: {{ merge (include "strongroom.groupLabels" $pods | fromJson) .Values.podLabels .Values.commonLabels | toJson }}
      annotations: {{ merge (dict "checksum/config" (sha256sum .Values.config) "kubectl.kubernetes.io/default-container" "strongroom") .Values.podAnnotations | toJson }}
    spec:
      {{- include "strongroom.pod" . | nindent 6 }}
      {{- include "strongroom.placement" (append $pods .Values) | nindent 6 }}
      serviceAccountName: {{ include "strongroom.serviceAccount" . }}
      automountServiceAccountToken: {{ include "strongroom.mountsToken" . }}
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      {{- with .Values.initContainers }}
      initContainers: {{ toJson . }}
      {{- end }}
      containers:
        - name: strongroom
          {{- include "strongroom.container" (list . .Values.image) | nindent 10 }}
          # The settings are variables, so that commands in the pod have them, too.
          env:
            - { name: STRONGROOM_CONFIG, value: /etc/strongroom/config/strongroom.conf }
            # These override a redis.conf in `config`. With this data directory, the port is 6380.
            {{- range $name, $value := dict "STRONGROOM_DATA_DIR" "/var/lib/strongroom/data" "STRONGROOM_BIND" "*,-::*" "STRONGROOM_HEALTH_PORT" "6383" }}
            {{- if not (contains (quote $name) (toJson $.Values.env)) }}
            - { name: {{ $name }}, value: {{ quote $value }} }
            {{- end }}
            {{- end }}
            - { name: STRONGROOM_STATE_DIR, value: /var/lib/strongroom{{ if $claims.state }}-state{{ end }}/state }
            - { name: POD, valueFrom: { fieldRef: { apiVersion: v1, fieldPath: metadata.name } } }
            # With a random id, a lost volume would leave a node that blocks the retirement of keys.
            - { name: STRONGROOM_NODE_ID, value: "$(POD)" }
            - name: STRONGROOM_REQUIREPASS
              valueFrom:
                secretKeyRef: { name: {{ include "strongroom.passwordSecret" . }}, key: {{ include "strongroom.passwordKey" . | quote }} }
            {{- if .Values.auth.aclSecret }}
            - { name: STRONGROOM_ACLFILE, value: /etc/strongroom/acl/users.acl }
            {{- end }}
            {{- $files := ternary (list "file:/etc/strongroom/kek/kek") list (ne .Values.kek.existingSecret "") }}
            {{- range $otherKeks }}{{ $files = append $files (printf "file:/etc/strongroom/keks/%s/kek" .) }}{{ end }}
            - { name: STRONGROOM_KEK, value: {{ concat $files .Values.kek.services | join "," | quote }} }
            {{- if .Values.tls.existingSecret }}
            - { name: STRONGROOM_PORT, value: "0" }
            - { name: STRONGROOM_TLS_PORT, value: "6380" }
            - { name: STRONGROOM_TLS_CERT, value: /etc/strongroom/tls/tls.crt }
            - { name: STRONGROOM_TLS_KEY, value: /etc/strongroom/tls/tls.key }
            {{- end }}
            {{- $reloads := "STRONGROOM_TLS_AUTO_RELOAD_INTERVAL" }}
            {{- if and (or .Values.tls.existingSecret .Values.console.tlsSecret) (not (contains $reloads (toJson .Values.env))) }}
            - { name: {{ $reloads }}, value: "10" }
            {{- end }}
            {{- if .Values.sqs.enabled }}
            - { name: STRONGROOM_SQS_{{ if .Values.tls.existingSecret }}TLS_{{ end }}PORT, value: "9324" }
            {{- end }}
            {{- if .Values.sentinel.enabled }}
            - { name: STRONGROOM_SENTINEL_PORT, value: "26379" }
            - { name: STRONGROOM_SENTINEL_TLS, value: {{ ternary "yes" "no" (ne .Values.tls.existingSecret "") | quote }} }
            {{- if not .Values.cluster.enabled }}
            # The default is the pod's IP address, which no certificate contains.
            - { name: STRONGROOM_ANNOUNCE, value: "{{ $name }}.{{ .Release.Namespace }}.svc:6380" }
            {{- end }}
            {{- end }}
            {{- if .Values.tls.verifyClients }}
            - { name: STRONGROOM_TLS_CA, value: /etc/strongroom/tls/ca.crt }
            {{- end }}
            {{- if .Values.console.tlsSecret }}
            - { name: STRONGROOM_ADMIN_BIND, value: {{ quote .Values.console.bind }} }
            - { name: STRONGROOM_ADMIN_TLS_CERT, value: /etc/strongroom/console/tls.crt }
            - { name: STRONGROOM_ADMIN_TLS_KEY, value: /etc/strongroom/console/tls.key }
            {{- end }}
            {{- if .Values.cluster.enabled }}
            - { name: STRONGROOM_ANNOUNCE, value: "$(POD).{{ $name }}-nodes.{{ .Release.Namespace }}.svc:6380" }
            # A database is created only if all nodes are empty, so never after a loss of etcd alone.
            - { name: STRONGROOM_FOUNDERS, value: {{ .Values.cluster.nodes | quote }} }
            - name: STRONGROOM_CLUSTER_ENABLED
              valueFrom: { configMapKeyRef: { name: {{ $name }}-mode, key: cluster-enabled, optional: true } }
            {{- if $suffix }}
            # STRONGROOM_GROUPS must never change, so it is not set: group 0 starts with all slots.
            - { name: STRONGROOM_GROUP, value: {{ quote $group }} }
            {{- end }}
            - { name: STRONGROOM_ETCD, value: {{ join "," $home.endpoints | quote }} }
            {{- if $hasDirectory }}
            - { name: STRONGROOM_DIRECTORY_ETCD, value: {{ join "," $directory.endpoints | quote }} }
            {{- end }}
            - name: STRONGROOM_ETCD_ROOT
              value: {{ .Values.etcd.root | default (printf "/strongroom/%s/%s" .Release.Namespace $name) | quote }}
            {{- end }}
            {{- range $volume, $secret := $etcdSecrets }}
            {{- if $secret }}
            {{- $prefix := print "STRONGROOM_" (upper $volume | replace "-" "_") }}
            - { name: {{ $prefix }}_CA, value: /etc/strongroom/{{ $volume }}/ca.crt }
            - { name: {{ $prefix }}_CERT, value: /etc/strongroom/{{ $volume }}/tls.crt }
            - { name: {{ $prefix }}_KEY, value: /etc/strongroom/{{ $volume }}/tls.key }
            {{- end }}
            {{- end }}
            {{- $backup := ternary "/var/backups/strongroom/backup" .Values.backup.destination (ne .Values.backup.existingClaim "") }}
            {{- $optional := dict "BACKUP" $backup "PREFER_SETTINGS" .Values.preferSettings "ADMIN_URL" .Values.console.url "HEALTH_METRICS" .Values.serviceMonitor.enabled }}
            {{- range $key, $value := omit .Values.backup "destination" "existingClaim" }}
            {{- $_ := set $optional (print "BACKUP_" (snakecase $key | upper)) $value }}
            {{- end }}
            {{- range $key, $value := $optional }}
            {{- if $value }}
            - { name: STRONGROOM_{{ $key }}, value: {{ ternary "yes" $value (kindIs "bool" $value) | quote }} }
            {{- end }}
            {{- end }}
            {{- range .Values.env }}
            - {{ toJson . }}
            {{- end }}
          {{- with .Values.envFrom }}
          envFrom: {{ toJson . }}
          {{- end }}
          ports:
            - { name: redis, containerPort: 6380 }
            - { name: peers, containerPort: 6382 }
            - { name: health, containerPort: 6383 }
            {{- if .Values.sqs.enabled }}
            - { name: sqs, containerPort: 9324 }
            {{- end }}
            {{- if .Values.sentinel.enabled }}
            - { name: sentinel, containerPort: 26379 }
            {{- end }}
            {{- if .Values.console.tlsSecret }}
            - { name: console, containerPort: 6381 }
            {{- end }}
          {{- if .Values.maintenance }}
          command: [sh, -c, "trap exit TERM; while :; do sleep 1; done"]
          {{- else }}
          # /healthz answers while the node replays its log, waits, or is halted. A restart would not
          # help in these states.
          startupProbe:
            httpGet: { path: /healthz, port: health }
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 150
          livenessProbe:
            httpGet: { path: /healthz, port: health }
            periodSeconds: 20
            timeoutSeconds: 20
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: health }
            periodSeconds: 3
            timeoutSeconds: 10
          {{- end }}
          resources: {{ toJson .Values.resources }}
          {{- $secrets := merge (dict "acl" .Values.auth.aclSecret "kek" .Values.kek.existingSecret "tls" .Values.tls.existingSecret "console" .Values.console.tlsSecret) $etcdSecrets }}
          volumeMounts:
            - { name: data, mountPath: /var/lib/strongroom }
            {{- if $claims.state }}
            - { name: state, mountPath: /var/lib/strongroom-state }
            {{- end }}
            - { name: config, mountPath: /etc/strongroom/config, readOnly: true }
            {{- range $volume, $secret := $secrets }}
            {{- if $secret }}
            - { name: {{ $volume }}, mountPath: /etc/strongroom/{{ $volume }}, readOnly: true }
            {{- end }}
            {{- end }}
            {{- range $n, $secret := $otherKeks }}
            - { name: other-kek-{{ $n }}, mountPath: /etc/strongroom/keks/{{ $secret }}, readOnly: true }
            {{- end }}
            {{- if .Values.backup.existingClaim }}
            - { name: backup, mountPath: /var/backups/strongroom }
            {{- end }}
            {{- range .Values.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
        {{- range .Values.extraContainers }}
        - {{ toJson . }}
        {{- end }}
      volumes:
        - name: config
          secret: { secretName: {{ $name }}-config, defaultMode: 256 }
        {{- range $volume, $secret := $secrets }}
        {{- if $secret }}
        - name: {{ $volume }}
          secret:
            secretName: {{ $secret }}
            defaultMode: 256 # 0400
            {{- if eq $volume "kek" }}
            items: [{ key: {{ $.Values.kek.key | quote }}, path: kek }]
            {{- else if eq $volume "acl" }}
            items: [{ key: {{ $.Values.auth.aclKey | default "users.acl" | quote }}, path: users.acl }]
            {{- end }}
        {{- end }}
        {{- end }}
        {{- range $n, $secret := $otherKeks }}
        - name: other-kek-{{ $n }}
          secret:
            secretName: {{ quote $secret }}
            defaultMode: 256
            items: [{ key: {{ $.Values.kek.key | quote }}, path: kek }]
        {{- end }}
        {{- with .Values.backup.existingClaim }}
        - { name: backup, persistentVolumeClaim: { claimName: {{ . }} } }
        {{- end }}
        {{- range .Values.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
  {{- include "strongroom.claims" $claims | nindent 2 }}
{{- if .Values.cluster.enabled }}
---
{{ include "strongroom.budget" $pods }}
{{- end }}
{{- end }}
{{- end }}
