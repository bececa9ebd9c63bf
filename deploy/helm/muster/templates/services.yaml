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
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: { app: {{ $name }} }
spec:
  selector: { app: {{ $name }} }
  ports:
    - { name: http, port: 8848, targetPort: http }
    # gRPC clients add 1000 to the port 8848.
    - { name: grpc, port: 9848, targetPort: grpc }
