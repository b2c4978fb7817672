{{- if include "strongroom.ownsEtcd" . }}
{{- $service := printf "%s-etcd" (include "strongroom.name" .) }}
{{- $domain := include "strongroom.etcdDomain" . }}
# All etcds share this Service, so that one certificate covers groups that are added later.
apiVersion: v1
kind: Service
metadata: {{ include "strongroom.metadata" (list . "etcd" "-etcd") }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{ include "strongroom.labels" (list . "etcd") | fromYaml | toJson }}
  ports:
    - { name: client, port: 2379 }
    - { name: peer, port: 2380 }
{{- range $group := include "strongroom.groups" . | trim | splitList " " }}
{{- /* The etcd of group 0 is also the directory, so it runs even if that group has another home. */}}
{{- $etcd := include "strongroom.etcdOf" (list $ (ternary "directory" $group (eq $group "0"))) | fromJson }}
{{- with and $etcd.isOwn $ }}
{{- $suffix := include "strongroom.suffix" $group }}
{{- $name := print $service $suffix }}
{{- $pods := list . "etcd" $group }}
{{- $labels := include "strongroom.groupLabels" $pods }}
{{- $metadata := include "strongroom.metadata" (list . "etcd" (print "-etcd" $suffix)) }}
{{- $members := list }}
{{- range $n := until (int .Values.etcd.members) }}
{{- $members = append $members (printf "%s-%d=https://%s-%d.%s:2380" $name $n $name $n $domain) }}
{{- end }}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- if and (gt (int .spec.replicas) 0) (ne (int .spec.replicas) (int $.Values.etcd.members)) }}
{{- fail (printf "etcd.members cannot change; nothing was changed. Set it to %d" (int .spec.replicas)) }}
{{- end }}
{{- end }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {{ $metadata }}
spec:
  serviceName: {{ $service }}
  replicas: {{ .Values.etcd.members }}
  podManagementPolicy: Parallel
  selector: { matchLabels: {{ $labels }} }
  template:
    metadata:
      labels: {{ merge (fromJson $labels) .Values.etcd.podLabels .Values.commonLabels | toJson }}
      {{- with .Values.etcd.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      {{- include "strongroom.pod" . | nindent 6 }}
      {{- include "strongroom.placement" (append $pods .Values.etcd) | nindent 6 }}
      automountServiceAccountToken: false
      containers:
        - name: etcd
          {{- include "strongroom.container" (list . .Values.etcd.image) | nindent 10 }}
          env:
            - { name: POD, valueFrom: { fieldRef: { apiVersion: v1, fieldPath: metadata.name } } }
            {{- if regexMatch (printf "^%s-[0-9]+$" $name) (.Values.etcd.survivor | default "") }}
            - { name: SURVIVOR, value: {{ .Values.etcd.survivor }} }
            {{- end }}
          args:
            - --name=$(POD)
            - --listen-client-urls=https://0.0.0.0:2379
            - --listen-peer-urls=https://0.0.0.0:2380
            - --listen-metrics-urls=http://0.0.0.0:2381
            - --advertise-client-urls=https://$(POD).{{ $domain }}:2379
            - --initial-advertise-peer-urls=https://$(POD).{{ $domain }}:2380
            - --initial-cluster={{ join "," $members }}
            {{- range $side := list "" "peer-" }}
            - --{{ $side }}cert-file=/etc/etcd/tls.crt
            - --{{ $side }}key-file=/etc/etcd/tls.key
            - --{{ $side }}trusted-ca-file=/etc/etcd/ca.crt
            - --{{ $side }}client-cert-auth
            {{- end }}
            # The address of a pod has no stable name. The authority signs only this certificate.
            - --peer-skip-client-san-verification
            - --quota-backend-bytes=8589934592
            - --compaction-batch-limit=100
            # Fewer commits of the database file while the cluster is idle. The log is synced as before.
            - --backend-batch-interval=2s
            - --backend-batch-limit=100
            # etcd keeps these entries in memory, and each may have 1 MiB.
            - --snapshot-count=500
            - --snapshot-catchup-entries=250
          readinessProbe:
            httpGet: { path: /readyz, port: 2381 }
            periodSeconds: 3
            timeoutSeconds: 10
          resources: {{ toJson .Values.etcd.resources }}
          volumeMounts:
            - { name: data, mountPath: /var/lib/etcd }
            - { name: tls, mountPath: /etc/etcd, readOnly: true }
      volumes:
        - name: tls
          secret: { secretName: {{ $etcd.tlsSecret }}, defaultMode: 256 }
  {{- include "strongroom.claims" (dict "data" .Values.etcd.persistence) | nindent 2 }}
---
{{ include "strongroom.budget" $pods }}
{{- if .Values.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{ $metadata }}
spec:
  podSelector: {{ include "strongroom.groupSelector" $pods }}
  ingress:
    - ports: [{ port: 2379 }]
      from: [{ podSelector: { matchLabels: {{ include "strongroom.labels" (list . "node") | fromYaml | toJson }} } }]
    # A member without data asks the others on the ports 2379 and 2382.
    - ports: [{ port: 2379 }, { port: 2380 }, { port: 2382 }]
      from: [{ podSelector: {{ include "strongroom.groupSelector" $pods }} }]
{{- end }}
{{- end }}
{{- end }}
{{- end }}
