{{- if include "troop.isControlPlane" . }}
{{- $service := .Values.linkService | default dict }}
apiVersion: v1
kind: Service
metadata:
  name: {{ include "troop.name" . }}-link
  labels: {{- include "troop.labels" . | nindent 4 }}
  {{- with $service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- range $key := list "type" "loadBalancerIP" "loadBalancerClass" "loadBalancerSourceRanges" }}
  {{- with get $service $key }}
  {{ $key }}: {{ toJson . }}
  {{- end }}
  {{- end }}
  selector: {{- include "troop.selector" . | nindent 4 }}
  ports:
    - {name: link, port: {{ $service.port | default 8005 | int }}, targetPort: link{{ with $service.nodePort }}, nodePort: {{ int . }}{{ end }}}
{{- end }}
