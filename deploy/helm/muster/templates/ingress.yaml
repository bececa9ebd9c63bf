{{- $name := include "muster.name" . }}
{{- if (.Values.ingress).enabled }}
{{- $host := required "ingress.enabled needs ingress.host" .Values.ingress.host }}
{{- /* For ingress-nginx: a long poll waits for up to 60 s, and the nodes limit the size of uploads. */}}
{{- $annotations := dict "nginx.ingress.kubernetes.io/proxy-read-timeout" "600" "nginx.ingress.kubernetes.io/proxy-body-size" "0" }}
{{- $_ := set $annotations "nginx.ingress.kubernetes.io/proxy-connect-timeout" "1" }}
{{- /* Nacos's clients put passwords and tokens into their URLs, which the access log would show. */}}
{{- $_ := set $annotations "nginx.ingress.kubernetes.io/enable-access-log" "false" }}
{{- $_ := set $annotations "traefik.ingress.kubernetes.io/router.observability.accesslogs" "false" }}
{{- if and .Values.tlsSecret (ne (get .Values.settings "MUSTER_TLS__HTTP" | toString | lower) "off") }}
  {{- $_ := set $annotations "nginx.ingress.kubernetes.io/backend-protocol" "HTTPS" }}
{{- end }}
{{- $annotations = mergeOverwrite $annotations (include "muster.texts" .Values.ingress.annotations | fromJson) }}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ $name }}
  annotations: {{ toJson $annotations }}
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
{{- /* A heartbeat on a pooled connection to a dead machine hangs until the timeout. Only ingress-nginx is known to merge two Ingresses for one host, and the class does not tell the controller. */}}
{{- if .Values.ingress.heartbeats }}
{{- /* cert-manager must find the certificate in only one Ingress. */}}
{{- $quick := omit $annotations "cert-manager.io/issuer" "cert-manager.io/cluster-issuer" "kubernetes.io/tls-acme" }}
{{- $_ := set $quick "nginx.ingress.kubernetes.io/proxy-read-timeout" "2" }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ $name }}-heartbeats
  annotations: {{ toJson $quick }}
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
          {{- range list "v1" "v2" }}
          - path: /nacos/{{ . }}/ns/instance/beat
            pathType: Exact
            backend:
              service: { name: {{ $name }}, port: { name: http } }
          {{- end }}
{{- end }}
{{- end }}
