{{- $name := include "strongroom.name" . }}
apiVersion: v1
kind: Secret
metadata: {{ include "strongroom.metadata" (list . "node" "-config") }}
data:
  strongroom.conf: {{ printf "%s\n" .Values.config | b64enc }}
{{- /*
A hook creates the generated Secrets. They do not belong to the release, so they outlast it, as the
volumes do. They have no instance label, because Argo CD would delete them as leftovers.
*/}}
{{- $secrets := list }}
{{- $labels := merge (dict "app.kubernetes.io/name" "strongroom") (omit .Values.commonLabels "app.kubernetes.io/instance") }}
{{- $common := dict "namespace" .Release.Namespace "labels" $labels }}
{{- if not .Values.auth.existingSecret }}
{{- $secrets = append $secrets (dict "metadata" (merge (dict "name" $name) $common)) }}
{{- end }}
{{- if and (include "strongroom.ownsEtcd" .) (not .Values.etcd.tlsSecret) }}
{{- $metadata := merge (dict "name" (printf "%s-etcd" $name)) $common }}
{{- $secrets = append $secrets (dict "metadata" $metadata "host" (printf "*.%s" (include "strongroom.etcdDomain" .))) }}
{{- end }}
{{- if $secrets }}
{{- $hook := dict "helm.sh/hook" "pre-install,pre-upgrade" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
{{- $early := include "strongroom.metadata" (list . "setup" "-setup" (merge (dict "helm.sh/hook-weight" "-1") $hook)) }}
---
apiVersion: v1
kind: ServiceAccount
metadata: {{ $early }}
---
# The hook can neither read nor change a Secret.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{ $early }}
rules: [{ apiGroups: [""], resources: [secrets], verbs: [create] }]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{ $early }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-setup }
subjects: [{ kind: ServiceAccount, name: {{ $name }}-setup, namespace: {{ quote .Release.Namespace }} }]
---
apiVersion: batch/v1
kind: Job
metadata: {{ include "strongroom.metadata" (list . "setup" "-setup" $hook) }}
spec:
  backoffLimit: 3
  # Without a deadline, a wrong image would block Argo CD's synchronization forever.
  activeDeadlineSeconds: 600
  ttlSecondsAfterFinished: 600
  template:
    metadata:
      labels: {{ merge (include "strongroom.labels" (list . "setup") | fromYaml) (dict "sidecar.istio.io/inject" "false") .Values.commonLabels | toJson }}
      # A service mesh's sidecar would keep the job from finishing.
      annotations: { linkerd.io/inject: disabled }
    spec:
      {{- include "strongroom.pod" . | nindent 6 }}
      restartPolicy: Never
      serviceAccountName: {{ $name }}-setup
      containers:
        - name: create-secrets
          {{- include "strongroom.container" (list . .Values.image) | nindent 10 }}
          command: [/opt/strongroom/lib/node, --input-type=module, --eval]
          args: [{{ .Files.Get "files/create-secrets.mjs" | toJson }}]
          env:
            - { name: SECRETS, value: {{ toJson $secrets | quote }} }
            - { name: TOKEN_FILE, value: /var/run/secrets/kubernetes.io/serviceaccount/token }
            - { name: NODE_EXTRA_CA_CERTS, value: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt }
          resources:
            requests: { cpu: 50m, memory: 128Mi }
            limits: { cpu: 500m, memory: 128Mi }
{{- end }}
