{{/* A name has at most 63 characters, and the longest suffix is "-status". */}}
{{- define "troop.name" -}}
{{- $name := contains "troop" .Release.Name | ternary .Release.Name (printf "%s-troop" .Release.Name) -}}
{{- .Values.fullnameOverride | default $name | trunc 56 | trimSuffix "-" -}}
{{- end -}}

{{- define "troop.selector" -}}
app.kubernetes.io/name: troop
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "troop.labels" -}}
{{ include "troop.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end -}}

{{- define "troop.serviceAccount" -}}
{{- $account := .Values.serviceAccount -}}
{{- $account.name | default ($account.create | ternary (include "troop.name" .) "default") -}}
{{- end -}}
