{{- $name := include "muster.name" . }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-peers
  labels: { app: {{ $name }} }
spec:
  # A headless service gives each pod a DNS name. The names must exist before the pods are ready, because the nodes need each other to
  # become ready.
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: {{ $name }} }
  ports:
    - { name: peers, port: 9849 }
---
{{- $service := .Values.service | default dict }}
{{- $type := $service.type | default "ClusterIP" }}
{{- $nodePort := $service.nodePort | default (eq $type "NodePort" | ternary 30848 0) | int }}
{{- if and $nodePort (eq $type "ClusterIP") }}
  {{- fail "service.nodePort needs the service.type NodePort or LoadBalancer" }}
{{- end }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: { app: {{ $name }} }
  {{- with $service.annotations }}
  annotations: {{ include "muster.texts" . }}
  {{- end }}
spec:
  {{- if ne $type "ClusterIP" }}
  type: {{ $type }}
  {{- end }}
  {{- with $service.ipFamilyPolicy }}
  ipFamilyPolicy: {{ . }}
  {{- end }}
  {{- with $service.ipFamilies }}
  ipFamilies: {{ toJson . }}
  {{- end }}
  {{- with $service.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  selector: { app: {{ $name }} }
  ports:
    - { name: http, port: 8848, targetPort: http{{ with $nodePort }}, nodePort: {{ . }}{{ end }} }
    # gRPC clients add 1000 to the port 8848. A node knows a client by its connection, so a service mesh must not treat it as HTTP/2.
    - { name: grpc, port: 9848, targetPort: grpc, appProtocol: tcp{{ with $nodePort }}, nodePort: {{ add . 1000 }}{{ end }} }
    {{- range (include "muster.optionalPorts" . | fromYaml).ports }}
    - { name: {{ .name }}, port: {{ .port }}, targetPort: {{ .name }}, protocol: {{ .protocol }} }
    {{- end }}
