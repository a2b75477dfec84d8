{{- /* Refuses values that are valid alone but not together. */ -}}
{{- $podsMax := .Values.autoscaling.enabled | ternary .Values.autoscaling.maxReplicas .Values.replicaCount | int }}
{{- if and (gt $podsMax 1) (not (include "troop.hasServer" .)) }}
{{- fail "several pods need one Postgres server, or each would be a gateway of its own: set settings.postgres.host or secrets.postgresUrl, or set replicaCount to 1 without autoscaling" }}
{{- end }}
{{- if gt (values .Values.declarative | compact | len) 1 }}
{{- fail "declarative has several sources: keep one of text, existingConfigMap and existingSecret" }}
{{- end }}
{{- if and .Values.proxyProtocol (not .Values.settings.trusted_ips) }}
{{- fail "proxyProtocol needs the addresses of the load balancer in settings.trusted_ips" }}
{{- end }}
{{- if and .Values.secrets.adminReadTokens (not .Values.secrets.adminTokens) }}
{{- fail "secrets.adminReadTokens needs secrets.adminTokens, without which the Admin API stays inside the pod" }}
{{- end }}
