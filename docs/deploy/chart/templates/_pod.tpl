{{/* The parts that the pods of the gateway share with the pod that checks kong.yml. */}}
{{- define "troop.pod" -}}
automountServiceAccountToken: false
# The variables for a Service named troop or kong would look like settings.
enableServiceLinks: false
{{- $context := .Values.podSecurityContext | default dict }}
{{- if include "troop.isPersistent" . }}
{{- /* A new volume belongs to root. OnRootMismatch keeps the modes of private files at later starts. */}}
{{- $context = mergeOverwrite (dict "fsGroup" 1001 "fsGroupChangePolicy" "OnRootMismatch") $context }}
{{- end }}
securityContext: {{- toYaml $context | nindent 2 }}
{{- range $key := list "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" "dnsConfig" }}
{{- with get $.Values $key }}
{{ $key }}: {{ toJson . }}
{{- end }}
{{- end }}
{{- if or .Values.sidecarContainers .Values.initContainers }}
initContainers:
  {{- /* Such a sidecar starts before the node and stops after it, so a proxy for Postgres is there when the node leaves. */}}
  {{- range .Values.sidecarContainers }}
  - {{ merge (dict "restartPolicy" "Always") . | toJson }}
  {{- end }}
  {{- range .Values.initContainers }}
  - {{ toJson . }}
  {{- end }}
{{- end }}
{{- end -}}

{{/* toJson writes the tag 20261227 without an exponent. */}}
{{- define "troop.image" -}}
{{- $image := .Values.image -}}
{{- $tag := $image.tag | default .Chart.AppVersion | toJson | trimAll "\"" -}}
image: "{{ $image.repository }}:{{ $tag }}{{ with $image.digest }}@{{ . }}{{ end }}"
imagePullPolicy: {{ $image.pullPolicy }}
{{- end -}}

{{/* All volumes except the working directory, kong.yml and the certificate of links. */}}
{{- define "troop.volumes" -}}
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
{{- with .Values.tlsSecret }}
- name: tls
  secret: {secretName: {{ quote . }}}
{{- end }}
{{- with .Values.extraVolumes }}
{{- toYaml . | nindent 0 }}
{{- end }}
{{- end -}}
