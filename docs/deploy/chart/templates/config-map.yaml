{{- with .Values.declarative.text }}
# All versions share this name. With one ConfigMap for each version, an old pod that restarts would apply the old file.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "troop.name" $ }}
  labels: {{- include "troop.labels" $ | nindent 4 }}
data:
  kong.yml: {{ toJson . }}
{{- end }}
