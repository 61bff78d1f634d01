{{/*
Values that older charts lack are read as (.Values.group).name, which tolerates a missing group.
Template names have a prefix, because a parent chart shares their namespace.
*/}}
{{- define "distrokv.name" }}{{ .Values.fullnameOverride | default .Release.Name }}{{ end }}

{{/* The labels are also the selector of the StatefulSet, which is immutable. */}}
{{- define "distrokv.labels" -}}
app.kubernetes.io/name: distrokv
app.kubernetes.io/instance: {{ include "distrokv.name" . }}
{{- end }}

{{/* The Secret with the certificate of each port. The result is empty if the port does not use TLS. */}}
{{- define "distrokv.client-tls" }}
{{- (.Values.tls).clientSecret | default (((.Values.tls).certManager).client | empty | ternary "" (print (include "distrokv.name" .) "-server-tls")) }}
{{- end }}
{{- define "distrokv.peer-tls" }}
{{- (.Values.tls).peerSecret | default (((.Values.tls).certManager).peer | empty | ternary "" (print (include "distrokv.name" .) "-peer-tls")) }}
{{- end }}

{{/* The Secret with the password of root. The result is empty if the chart does not enable authentication. */}}
{{- define "distrokv.auth-secret" }}{{ (.Values.auth).secret | default (include "distrokv.generated-auth" .) }}{{ end }}

{{/* Not empty if the values neither provide a password nor decline a generated one. */}}
{{- define "distrokv.wants-password" }}
{{- $hasOwn := or (.Values.auth).secret (regexMatch "(?i)root[-_]password[-_]file" (toJson (list .Values.args .Values.extraEnv))) }}
{{- if and (dig "generate" true (.Values.auth | default dict)) (not $hasOwn) }}true{{ end }}
{{- end }}

{{/*
The name of the Secret that the chart generates, if any. A release gets one if it is new and nothing else protects its
client port, and then keeps it. Under `helm template`, `lookup` returns nothing, and checks.yaml asks for a choice.
*/}}
{{- define "distrokv.generated-auth" }}
{{- $name := include "distrokv.name" . }}
{{- if and (include "distrokv.wants-password" .) (lookup "apps/v1" "StatefulSet" .Release.Namespace "") }}
{{- $exists := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- range $i := until (int .Values.members) }}
{{- $exists = or $exists (lookup "v1" "PersistentVolumeClaim" $.Release.Namespace (printf "data-%s-%d" $name $i)) }}
{{- end }}
{{- $secret := print $name "-generated-auth" }}
{{- if or (lookup "v1" "Secret" .Release.Namespace $secret) (not (or $exists (include "distrokv.client-tls" .))) }}{{ $secret }}{{ end }}
{{- end }}
{{- end }}

{{/* The URL scheme of each port. */}}
{{- define "distrokv.client" }}{{ if include "distrokv.client-tls" . }}https{{ else }}http{{ end }}{{ end }}
{{- define "distrokv.peer" }}{{ if include "distrokv.peer-tls" . }}https{{ else }}http{{ end }}{{ end }}

{{/* The domain of the pods' names. It is part of the stored peer URLs, and the token is part of the cluster ID. */}}
{{- define "distrokv.domain" }}{{ include "distrokv.name" . }}-members.{{ .Release.Namespace }}.svc{{ end }}
{{- define "distrokv.token" }}{{ .Release.Namespace }}-{{ include "distrokv.name" . }}{{ end }}

{{- define "distrokv.endpoint" }}{{ include "distrokv.client" . }}://{{ include "distrokv.name" . }}.{{ .Release.Namespace }}.svc:2379{{ end }}

{{/* Not empty while the restore Job runs instead of the members. */}}
{{- define "distrokv.restoring" }}{{ (.Values.restoreFrom).snapshot | default (.Values.restoreFrom).backup | default "" }}{{ end }}

{{/*
"true" if the members may create an empty cluster, or else "false". An installation that is meant to restore a backup
may not, because a mistyped target looks like an unused one.
*/}}
{{- define "distrokv.bootstrap" }}
{{- if kindIs "bool" .Values.bootstrap }}
{{- .Values.bootstrap }}
{{- else }}
{{- $hasTarget := or (.Values.backup).to (regexMatch "(?i)backup[-_]to" (toJson (list .Values.args .Values.extraEnv))) }}
{{- and .Release.IsInstall (not (include "distrokv.restoring" .)) (not (and .Values.restore $hasTarget)) }}
{{- end }}
{{- end }}

{{/* The members file, except for its `bootstrap` line. */}}
{{- define "distrokv.members" -}}
restore: {{ .Values.restore | default false }}
{{- range $i := until (int .Values.members) }}
{{ include "distrokv.name" $ }}-{{ $i }}={{ include "distrokv.peer" $ }}://{{ include "distrokv.name" $ }}-{{ $i }}.{{ include "distrokv.domain" $ }}:2380
{{- end }}
{{- end }}

{{/* Formats a string or a number. Helm reads numbers as floats, which would print as 2.0260301e+07. */}}
{{- define "distrokv.text" }}{{ if kindIs "string" . }}{{ . }}{{ else }}{{ toJson . }}{{ end }}{{ end }}

{{/* Converts a quantity to bytes. The API server normalizes quantities, for example 1024Mi to 1Gi. */}}
{{- define "distrokv.bytes" }}
{{- $units := dict "" 1 "m" 1e-3 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "Ki" 0x1p10 "Mi" 0x1p20 "Gi" 0x1p30 "Ti" 0x1p40 "Pi" 0x1p50 }}
{{- $unit := regexFind "[A-Za-z]+$" (toString .) }}
{{- mulf (trimSuffix $unit (toString .)) (get $units $unit) | printf "%.0f" }}
{{- end }}

{{- define "distrokv.service-account" }}
{{- (.Values.serviceAccount).name | default ((.Values.serviceAccount).create | empty | ternary "default" (include "distrokv.name" .)) }}
{{- end }}

{{/* The fields that all pods share. */}}
{{- define "distrokv.pod" -}}
serviceAccountName: {{ include "distrokv.service-account" . }}
automountServiceAccountToken: false
enableServiceLinks: false
nodeSelector: {{ .Values.nodeSelector | default dict | toJson }}
tolerations: {{ .Values.tolerations | default list | toJson }}
{{- with .Values.imagePullSecrets }}
imagePullSecrets: {{ toJson . }}
{{- end }}
securityContext:
  {{- with .Values.podSecurityContext }} {{ toJson . }}
  {{- else }}
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
  {{- end }}
{{- end }}

{{/* A Job runs on the same nodes as the members. A volume may be bound to the node or the zone of its first pod. */}}
{{- define "distrokv.job-pod" -}}
restartPolicy: Never
{{ include "distrokv.pod" . }}
{{- with (.Values.affinity).nodeAffinity }}
affinity: { nodeAffinity: {{ toJson . }} }
{{- end }}
{{- end }}

{{/* The fields that all containers share. */}}
{{- define "distrokv.container" -}}
image: {{ printf "%s:%s" .Values.image.repository (include "distrokv.text" .Values.image.tag) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  readOnlyRootFilesystem: true
  allowPrivilegeEscalation: false
  capabilities: { drop: [ALL] }
{{- end }}

{{- define "distrokv.volume-claim" -}}
accessModes: [ReadWriteOnce]
{{- with .Values.storage.className }}
storageClassName: {{ quote . }}
{{- end }}
resources: { requests: { storage: {{ .Values.storage.size }} } }
{{- end }}

{{/* What a pod needs to run CLI commands against the cluster. */}}
{{- define "distrokv.client-env" }}
{{- if include "distrokv.client-tls" . }}
- { name: DISTROKV_CACERT, value: /tls/client/ca.crt }
- { name: DISTROKV_CERT, value: /tls/client/tls.crt }
- { name: DISTROKV_KEY, value: /tls/client/tls.key }
{{- end }}
{{- if include "distrokv.auth-secret" . }}
- { name: DISTROKV_USER, value: root }
- { name: DISTROKV_PASSWORD_FILE, value: /secrets/auth/password }
{{- end }}
{{- end }}

{{- define "distrokv.client-mounts" }}
{{- if include "distrokv.client-tls" . }}
- { name: client-tls, mountPath: /tls/client, readOnly: true }
{{- end }}
{{- if include "distrokv.auth-secret" . }}
- { name: auth, mountPath: /secrets/auth, readOnly: true }
{{- end }}
{{- end }}

{{- define "distrokv.client-volumes" }}
{{- with include "distrokv.client-tls" . }}
- { name: client-tls, secret: { secretName: {{ quote . }}, defaultMode: 0440 } }
{{- end }}
{{- with include "distrokv.auth-secret" . }}
- { name: auth, secret: { secretName: {{ quote . }}, defaultMode: 0440, items: [{ key: password, path: password }] } }
{{- end }}
{{- end }}

{{/* What a pod needs to open the data directory and the backup target. */}}
{{- define "distrokv.store-env" }}
{{- if (.Values.backup).keySecret }}
- { name: DISTROKV_BACKUP_KEY_FILE, value: /secrets/backup/backup.key }
{{- end }}
{{- range .Values.extraEnv }}
- {{ toJson . }}
{{- end }}
{{- end }}

{{- define "distrokv.store-mounts" }}
- { name: data, mountPath: /data }
- { name: tmp, mountPath: /tmp }
{{- if (.Values.backup).keySecret }}
- { name: backup-key, mountPath: /secrets/backup, readOnly: true }
{{- end }}
{{- range .Values.extraVolumeMounts }}
- {{ toJson . }}
{{- end }}
{{- end }}

{{- define "distrokv.store-volumes" }}
- { name: tmp, emptyDir: {} }
{{- with (.Values.backup).keySecret }}
- { name: backup-key, secret: { secretName: {{ quote . }}, defaultMode: 0440, items: [{ key: backup.key, path: backup.key }] } }
{{- end }}
{{- range .Values.extraVolumes }}
- {{ toJson . }}
{{- end }}
{{- end }}
