{{- with include "distrokv.generated-auth" . }}
# The password of root. Like the volumes, it outlives the release.
apiVersion: v1
kind: Secret
metadata:
  name: {{ . }}
  labels: {{- include "distrokv.labels" $ | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
data:
  password: {{ dig "data" "password" (randAlphaNum 32 | b64enc) (lookup "v1" "Secret" $.Release.Namespace .) }}
{{- end }}
