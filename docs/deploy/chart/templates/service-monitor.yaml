{{- if .Values.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "troop.name" . }}
  labels: {{- merge (include "troop.labels" . | fromYaml) .Values.serviceMonitor.labels | toYaml | nindent 4 }}
spec:
  selector:
    matchLabels:
      {{- include "troop.selector" . | nindent 6 }}
      app.kubernetes.io/component: status
  endpoints:
    - {port: status, path: /metrics, interval: {{ .Values.serviceMonitor.interval }}}
{{- end }}
