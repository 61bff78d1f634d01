apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "distrokv.name" . }}
  labels: {{- include "distrokv.labels" . | nindent 4 }}
  annotations:
    # Tells apart several aliases of this chart in one release.
    distrokv/chart: {{ quote .Chart.Name }}
spec:
  # serviceName, podManagementPolicy, selector and volumeClaimTemplates are immutable. A change to any of them would
  # break the upgrade of existing releases.
  serviceName: {{ include "distrokv.name" . }}-members
  replicas: {{ if include "distrokv.restoring" . }}0{{ else }}{{ int .Values.members }}{{ end }}
  # Readiness requires a quorum, so the pods must start without waiting for each other.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "distrokv.labels" . | nindent 6 }}
  template:
    metadata:
      labels: {{ merge (include "distrokv.labels" . | fromYaml) (.Values.podLabels | default dict) | toJson }}
      {{- /* With both a PodMonitor and the annotations, Prometheus could scrape every member twice. */}}
      {{- $scrape := (.Values.podMonitor).enabled | empty | ternary (dict "prometheus.io/scrape" "true" "prometheus.io/port" "2381") dict }}
      annotations: {{ merge dict (.Values.podAnnotations | default dict) $scrape | toJson }}
    spec:
      {{- include "distrokv.pod" . | nindent 6 }}
      # Longer than --stop-wait.
      terminationGracePeriodSeconds: 180
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ quote . }}
      {{- end }}
      affinity:
        {{- with .Values.affinity }} {{ toJson . }}
        {{- else }}
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- include "distrokv.labels" . | nindent 20 }}
        {{- end }}
      {{- $selector := dict "labelSelector" (dict "matchLabels" (include "distrokv.labels" . | fromYaml)) }}
      {{- $zones := dict "topologyKey" "topology.kubernetes.io/zone" "maxSkew" 1 "whenUnsatisfiable" "ScheduleAnyway" }}
      topologySpreadConstraints:
        {{- range .Values.topologySpreadConstraints | default (list $zones) }}
        - {{ if .labelSelector }}{{ toJson . }}{{ else }}{{ merge dict . $selector | toJson }}{{ end }}
        {{- end }}
      containers:
        - name: distrokv
          {{- include "distrokv.container" . | nindent 10 }}
          env:
            - name: POD
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            # The CLI in the pod needs no flags.
            - { name: DISTROKV_ENDPOINTS, value: '{{ include "distrokv.client" . }}://$(POD).{{ include "distrokv.domain" . }}:2379' }
            {{- include "distrokv.client-env" . | trim | nindent 12 }}
            {{- include "distrokv.store-env" . | trim | nindent 12 }}
          {{- with .Values.variablesSecret }}
          envFrom: [{ secretRef: { name: {{ quote . }} } }]
          {{- end }}
          args:
            - server
            - --name=$(POD)
            - --data-dir=/data/store
            - --listen-client-urls={{ include "distrokv.client" . }}://0.0.0.0:2379
            - --advertise-client-urls={{ include "distrokv.client" . }}://$(POD).{{ include "distrokv.domain" . }}:2379
            - --listen-peer-urls={{ include "distrokv.peer" . }}://0.0.0.0:2380
            - --initial-advertise-peer-urls={{ include "distrokv.peer" . }}://$(POD).{{ include "distrokv.domain" . }}:2380
            - --initial-cluster-token={{ include "distrokv.token" . }}
            - --listen-metrics-urls=http://0.0.0.0:2381
            - --members-file=/membership/members
            # A member that the quorum still needs outlasts the kubelet's delay in updating the ConfigMap of the others.
            - --stop-wait=150s
            {{- if include "distrokv.client-tls" . }}
            - --cert-file=/tls/client/tls.crt
            - --key-file=/tls/client/tls.key
            - --trusted-ca-file=/tls/client/ca.crt
            {{- end }}
            {{- if include "distrokv.peer-tls" . }}
            - --peer-cert-file=/tls/peer/tls.crt
            - --peer-key-file=/tls/peer/tls.key
            - --peer-trusted-ca-file=/tls/peer/ca.crt
            - --peer-client-cert-auth
            # The CA signs only members, and DNS knows the address of a new pod only late.
            - --peer-skip-client-san-verification
            {{- else }}
            - --peer-secret-file=/secrets/peer/secret
            {{- end }}
            {{- if include "distrokv.auth-secret" . }}
            - --root-password-file=/secrets/auth/password
            {{- end }}
            {{- if (.Values.auditLog).enabled }}
            - --audit-log-dir=/data/audit
            {{- end }}
            {{- with (.Values.backup).to }}
            - {{ print "--backup-to=" . | quote }}
            {{- end }}
            {{- range .Values.args }}
            - {{ include "distrokv.text" . | quote }}
            {{- end }}
          ports:
            - { name: client, containerPort: 2379 }
            - { name: peer, containerPort: 2380 }
            - { name: metrics, containerPort: 2381 }
          # /livez does not depend on other members, so a loss of quorum restarts no pod. A member that is short of CPU
          # responds late, and a restart would only cost it more, so the timeouts are those that kubeadm gives etcd.
          startupProbe:
            httpGet: { path: /livez, port: metrics }
            periodSeconds: 2
            timeoutSeconds: 15
            failureThreshold: 1800
          livenessProbe:
            httpGet: { path: /livez, port: metrics }
            periodSeconds: 10
            timeoutSeconds: 15
            failureThreshold: 8
          readinessProbe:
            httpGet: { path: /readyz, port: metrics }
            periodSeconds: 5
            timeoutSeconds: 5
          resources: {{ .Values.resources | default dict | toJson }}
          volumeMounts:
            - { name: membership, mountPath: /membership, readOnly: true }
            {{- if include "distrokv.peer-tls" . }}
            - { name: peer-tls, mountPath: /tls/peer, readOnly: true }
            {{- else }}
            - { name: peer-secret, mountPath: /secrets/peer, readOnly: true }
            {{- end }}
            {{- include "distrokv.client-mounts" . | trim | nindent 12 }}
            {{- include "distrokv.store-mounts" . | trim | nindent 12 }}
      volumes:
        - { name: membership, configMap: { name: {{ include "distrokv.name" . }}-members } }
        {{- with include "distrokv.peer-tls" . }}
        - { name: peer-tls, secret: { secretName: {{ quote . }}, defaultMode: 0440 } }
        {{- else }}
        - name: peer-secret
          secret:
            secretName: {{ .Values.membershipSecret | default (print (include "distrokv.name" .) "-membership") | quote }}
            defaultMode: 0440
            items: [{ key: secret, path: secret }]
        {{- end }}
        {{- include "distrokv.client-volumes" . | trim | nindent 8 }}
        {{- include "distrokv.store-volumes" . | trim | nindent 8 }}
  volumeClaimTemplates:
    # The API server adds apiVersion and kind, and Argo CD would report their absence as a difference.
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: { name: data }
      spec: {{- include "distrokv.volume-claim" . | nindent 8 }}
