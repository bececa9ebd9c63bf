{{- $name := include "muster.name" . }}
{{- if .Values.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}
  labels:
    {{- mergeOverwrite (dict "app" $name) (include "muster.texts" .Values.serviceMonitor.labels | fromJson) | toYaml | nindent 4 }}
spec:
  selector:
    matchLabels: { app: {{ $name }} }
  endpoints:
    # Only one of the two services has a port with this name, so each node is read once.
    {{- mergeOverwrite (dict "port" "http") (.Values.serviceMonitor.endpoint | default dict) | list | toYaml | nindent 4 }}
{{- end }}
