{{- if include "distrokv.restoring" . }}
{{- $first := print (include "distrokv.name" .) "-0" }}
{{- $url := printf "%s://%s.%s:2380" (include "distrokv.peer" .) $first (include "distrokv.domain" .) }}
# The volume of the first pod. The StatefulSet finds it by its name, so it must outlive this template.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-{{ $first }}
  labels: {{- include "distrokv.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false
    argocd.argoproj.io/compare-options: IgnoreExtraneous
spec: {{- include "distrokv.volume-claim" . | nindent 2 }}
---
# Restores a single-member cluster into that volume. The other members join it once `restoreFrom` is unset. No member
# runs until then, so the value cannot be left in place to restore old data into a volume that is lost later.
apiVersion: batch/v1
kind: Job
metadata:
  # A Job is immutable, so corrected values need a new name.
  name: {{ include "distrokv.name" . | trunc 46 }}-restore-{{ toJson .Values | sha256sum | trunc 8 }}
  labels: {{- include "distrokv.labels" . | nindent 4 }}
spec:
  backoffLimit: 0
  template:
    spec:
      {{- include "distrokv.job-pod" . | nindent 6 }}
      containers:
        - name: restore
          {{- include "distrokv.container" . | nindent 10 }}
          {{- with include "distrokv.store-env" . }}
          env: {{- trim . | nindent 12 }}
          {{- end }}
          {{- with .Values.variablesSecret }}
          envFrom: [{ secretRef: { name: {{ quote . }} } }]
          {{- end }}
          args:
            {{- with .Values.restoreFrom.snapshot }}
            - snapshot
            - restore
            - {{ print "/copies/" . | quote }}
            {{- else }}
            - restore
            - {{ quote .Values.restoreFrom.backup }}
            {{- end }}
            - --name={{ $first }}
            - --data-dir=/data/store
            - --initial-advertise-peer-urls={{ $url }}
            - --initial-cluster-token={{ include "distrokv.token" . }}
            {{- range .Values.restoreFrom.args }}
            - {{ include "distrokv.text" . | quote }}
            {{- end }}
          resources: {{ .Values.resources | default dict | toJson }}
          volumeMounts:
            {{- include "distrokv.store-mounts" . | trim | nindent 12 }}
            {{- if .Values.restoreFrom.snapshot }}
            - { name: copies, mountPath: /copies, readOnly: true }
            {{- end }}
      volumes:
        - { name: data, persistentVolumeClaim: { claimName: data-{{ $first }} } }
        {{- include "distrokv.store-volumes" . | trim | nindent 8 }}
        {{- if .Values.restoreFrom.snapshot }}
        - { name: copies, persistentVolumeClaim: { claimName: {{ quote .Values.copies.claim }} } }
        {{- end }}
{{- end }}
