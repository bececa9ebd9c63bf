{{- $name := include "muster.name" . }}
{{- if (.Values.ingress).enabled }}
{{- $host := required "ingress.enabled needs ingress.host" .Values.ingress.host }}
{{- /* For ingress-nginx: a long poll waits for up to 60 s, and the nodes limit the size of uploads. */}}
{{- $annotations := dict "nginx.ingress.kubernetes.io/proxy-read-timeout" "600" "nginx.ingress.kubernetes.io/proxy-body-size" "0" }}
{{- if and .Values.tlsSecret (ne (get .Values.settings "MUSTER_TLS__HTTP" | toString | lower) "off") }}
  {{- $_ := set $annotations "nginx.ingress.kubernetes.io/backend-protocol" "HTTPS" }}
{{- end }}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ $name }}
  annotations: {{ mergeOverwrite $annotations (include "muster.texts" .Values.ingress.annotations | fromJson) | toJson }}
spec:
  {{- with .Values.ingress.className }}
  ingressClassName: {{ . }}
  {{- end }}
  {{- with .Values.ingress.tlsSecret }}
  tls:
    - { hosts: [{{ quote $host }}], secretName: {{ . }} }
  {{- end }}
  rules:
    - host: {{ quote $host }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service: { name: {{ $name }}, port: { name: http } }
{{- end }}
