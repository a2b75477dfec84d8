{{/* Each of these templates is empty for the other roles. Values from an older chart have no role. */}}
{{- define "troop.isControlPlane" -}}
{{- if eq (toString .Values.role) "control_plane" }}true{{ end -}}
{{- end -}}

{{- define "troop.isDataPlane" -}}
{{- if eq (toString .Values.role) "data_plane" }}true{{ end -}}
{{- end -}}
