{{- $declarativeVolume := include "troop.declarativeVolume" . -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "troop.name" . }}
  labels: {{- include "troop.labels" . | nindent 4 }}
spec:
  {{- if not .Values.autoscaling.enabled }}
  replicas: {{ int .Values.replicaCount }}
  {{- end }}
  strategy:
    type: {{ .Values.updateStrategy.type }}
    {{- if eq .Values.updateStrategy.type "RollingUpdate" }}
    rollingUpdate: {{ toJson .Values.updateStrategy.rollingUpdate }}
    {{- end }}
  selector:
    matchLabels: {{- include "troop.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- merge (include "troop.labels" . | fromYaml) .Values.podLabels | toYaml | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: {{ include "troop.serviceAccount" . }}
      automountServiceAccountToken: false
      # The variables for a Service named troop or kong would look like settings.
      enableServiceLinks: false
      terminationGracePeriodSeconds: {{ int .Values.terminationGracePeriodSeconds }}
      securityContext: {{- toYaml .Values.podSecurityContext | nindent 8 }}
      {{- range $key := list "imagePullSecrets" "nodeSelector" "tolerations" "affinity" "priorityClassName" }}
      {{- with get $.Values $key }}
      {{ $key }}: {{ toJson . }}
      {{- end }}
      {{- end }}
      topologySpreadConstraints:
        {{- with .Values.topologySpreadConstraints }}
        {{- toYaml . | nindent 8 }}
        {{- else }}
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "troop.selector" . | nindent 14 }}
        {{- end }}
      containers:
        - name: troop
          image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          env:
            {{- include "troop.environment" . | nindent 12 }}
            {{- with .Values.env }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - {name: http, containerPort: 8000}
            - {name: https, containerPort: 8443}
            - {name: admin, containerPort: 8001}
            - {name: status, containerPort: 8100}
            - {name: cluster, containerPort: 7946}
          {{- range $key := list "envFrom" "resources" "securityContext" "startupProbe" "livenessProbe" "readinessProbe" }}
          {{- with get $.Values $key }}
          {{ $key }}: {{- toYaml . | nindent 12 }}
          {{- end }}
          {{- end }}
          # No mount has a subPath, because Kubernetes does not update such files.
          volumeMounts:
            - {name: work, mountPath: /var/lib/troop}
            - {name: tmp, mountPath: /tmp}
            {{- if .Values.secrets }}
            - {name: secrets, mountPath: /etc/troop/secrets, readOnly: true}
            {{- end }}
            {{- if $declarativeVolume }}
            - {name: gateway, mountPath: /etc/troop/gateway, readOnly: true}
            {{- end }}
            {{- if .Values.tlsSecret }}
            - {name: tls, mountPath: /etc/troop/tls, readOnly: true}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - {name: work, emptyDir: {}}
        - {name: tmp, emptyDir: {}}
        {{- with .Values.secrets }}
        - name: secrets
          projected:
            sources:
              {{- range $path, $secret := . }}
              - secret:
                  name: {{ quote $secret.name }}
                  items: [{key: {{ quote $secret.key }}, path: {{ $path }}}]
              {{- end }}
        {{- end }}
        {{- with $declarativeVolume }}
        - name: gateway
          {{ . }}
        {{- end }}
        {{- with .Values.tlsSecret }}
        - name: tls
          secret: {secretName: {{ quote . }}}
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
