{{- $name := include "muster.name" . }}
{{- if .Values.networkPolicy }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}
spec:
  podSelector:
    matchLabels: { app: {{ $name }} }
  policyTypes: [Ingress]
  ingress:
    - ports:
        - { port: http, protocol: TCP }
        - { port: grpc, protocol: TCP }
        - { port: push, protocol: UDP }
        {{- /* By number, because the container can lack the name dns-tcp: see dns-service.yaml. */}}
        {{- range (include "muster.optionalPorts" . | fromYaml).ports }}
        - { port: {{ .port }}, protocol: {{ .protocol }} }
        {{- end }}
    # Istio's ambient mode tunnels all connections through this port. Without Istio, nothing listens there.
    - ports:
        - { port: 15008, protocol: TCP }
    # Only other nodes can connect to the port for members.
    - from:
        - podSelector:
            matchLabels: { app: {{ $name }} }
      ports:
        - { port: peers, protocol: TCP }
{{- end }}
