{{/*
Rejects what values.schema.json cannot describe or explain: formats, combinations of values, and changes to a running
release. `lookup` finds nothing under `helm template`, so its checks apply only to `helm install` and `helm upgrade`.
*/}}
{{- $name := include "distrokv.name" . }}
{{- if regexMatch "^v?0\\.1(\\.|$)" (toString .Values.image.tag) }}
{{- fail (printf "image.tag is %v, but this chart needs DistroKV 0.2.0 or later: set image.tag" .Values.image.tag) }}
{{- end }}
{{- if and (not (kindIs "string" .Values.image.tag)) (ge (float64 .Values.image.tag) 0x1p53) }}
{{- fail "image.tag has more digits than Helm keeps of a number: quote it, or use --set-string" }}
{{- end }}

{{- if and (kindIs "string" .Values.storage.size) (not (regexMatch "^[0-9.]+([KMGTP]i|[kMGTP])?$" .Values.storage.size)) }}
{{- fail (printf "storage.size: %s is not a Kubernetes quantity, such as 10Gi" .Values.storage.size) }}
{{- end }}

{{- if and (.Values.serviceAccount).annotations (not .Values.serviceAccount.create) }}
{{- fail "serviceAccount.annotations applies only to an account that the chart creates: set serviceAccount.create" }}
{{- end }}

{{- range .Values.args }}
{{- with regexFind "^--?(name|data-dir|config-file|members-file|rejoin|force-new-cluster|initial-cluster|initial-cluster-state|initial-advertise-peer-urls)(=|$)" (toString .) }}
{{- fail (printf "args: remove %s, because the chart manages the identity and the membership of its pods" (trimSuffix "=" .)) }}
{{- end }}
{{- if and ($.Values.backup).to (regexMatch "^--?backup-to(=|$)" (toString .)) }}
{{- fail "args: remove --backup-to, because backup.to is set" }}
{{- end }}
{{- end }}

{{- range $port := list "client" "peer" }}
{{- if and (dig (print $port "Secret") "" ($.Values.tls | default dict)) (dig "certManager" $port false ($.Values.tls | default dict)) }}
{{- fail (printf "tls.%sSecret and tls.certManager.%s both provide the certificate of the %s port: set only one" $port $port $port) }}
{{- end }}
{{- end }}

{{- range $value, $target := dict "backup.to" (.Values.backup).to "restoreFrom.backup" (.Values.restoreFrom).backup }}
{{- if and $target (not (regexMatch "^(s3://.|/)" $target)) }}
{{- fail (printf "%s: %s is neither s3://BUCKET/PREFIX nor an absolute path" $value $target) }}
{{- else if hasPrefix "/" ($target | default "") }}
{{- $isMounted := false }}
{{- range $.Values.extraVolumeMounts }}
{{- $isMounted = or $isMounted (hasPrefix (print (trimSuffix "/" .mountPath) "/") (print $target "/")) }}
{{- end }}
{{- if not $isMounted }}
{{- fail (printf "%s: %s is on no shared volume: add one with extraVolumes and extraVolumeMounts, or use s3://BUCKET/PREFIX" $value $target) }}
{{- end }}
{{- end }}
{{- end }}

{{- if and (.Values.restoreFrom).snapshot (.Values.restoreFrom).backup }}
{{- fail "restoreFrom.snapshot and restoreFrom.backup are both set: choose one" }}
{{- end }}
{{- if and (.Values.restoreFrom).snapshot (not (.Values.copies).claim) }}
{{- fail "restoreFrom.snapshot names a file in copies.claim, which is not set" }}
{{- end }}
{{- if include "distrokv.restoring" . }}
{{- range $i := until (int .Values.members) }}
{{- $claim := lookup "v1" "PersistentVolumeClaim" $.Release.Namespace (printf "data-%s-%d" $name $i) }}
{{- if and $claim (or $.Release.IsInstall (gt $i 0)) }}
{{- fail (printf "restoreFrom needs a release without volumes, but the PersistentVolumeClaim data-%s-%d exists: install under another name or in another namespace, and keep that claim until you have verified the restored data" $name $i) }}
{{- end }}
{{- end }}
{{- end }}

{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- if and (include "distrokv.restoring" $) .spec.replicas }}
{{- fail "restoreFrom would stop the running members: restore into a new release" }}
{{- end }}
{{- $claim := (first .spec.volumeClaimTemplates).spec }}
{{- $size := $claim.resources.requests.storage }}
{{- if ne (include "distrokv.bytes" $size) (include "distrokv.bytes" $.Values.storage.size) }}
{{- fail (printf "storage.size cannot change in an existing release: keep it at %s, and edit the claims to enlarge the volumes" $size) }}
{{- end }}
{{- $class := $claim.storageClassName | default "" }}
{{- if ne $class ($.Values.storage.className | default "") }}
{{- fail (printf "storage.className cannot change in an existing release: keep it at %q, or restore into a new release" $class) }}
{{- end }}
{{- $usesTls := has "--listen-peer-urls=https://0.0.0.0:2380" (first .spec.template.spec.containers).args }}
{{- if ne $usesTls (eq (include "distrokv.peer" $) "https") }}
{{- fail "TLS on the peer port cannot be switched on or off in an existing release, because the peer URLs identify the members: keep tls.peerSecret and tls.certManager.peer as they were, or restore into a new release" }}
{{- end }}
{{- end }}

{{- range (lookup "apps/v1" "StatefulSet" .Release.Namespace "").items }}
{{- $isInRelease := eq (dig "annotations" "meta.helm.sh/release-name" "" .metadata) $.Release.Name }}
{{- $chart := dig "annotations" "distrokv/chart" (dig "labels" "app.kubernetes.io/name" "" .metadata) .metadata }}
{{- if and $isInRelease (eq $chart $.Chart.Name) (ne .metadata.name $name) }}
{{- fail (printf "fullnameOverride cannot change in an existing release, because the name identifies the volumes: set it to %s" .metadata.name) }}
{{- end }}
{{- end }}

{{- $isRendered := not (lookup "apps/v1" "StatefulSet" .Release.Namespace "") }}
{{- if and $isRendered (include "distrokv.wants-password" .) (not (include "distrokv.client-tls" .)) }}
{{- fail "the chart cannot generate a password without access to the cluster, as under `helm template` or Argo CD: set auth.secret, enable TLS on the client port, or set auth.generate to false to let every pod use the store" }}
{{- end }}
