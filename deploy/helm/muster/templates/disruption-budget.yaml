{{- $name := include "muster.name" . }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
spec:
  # Persistent writes need a majority of the nodes.
  maxUnavailable: 1
  selector:
    matchLabels: { app: {{ $name }} }
