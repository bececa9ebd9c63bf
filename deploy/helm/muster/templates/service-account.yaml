{{- $name := include "muster.name" . }}
{{- if or .Values.scaling (include "muster.podsMode" .) }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
{{- end }}
{{- if .Values.scaling }}
---
# Lets the pods read how many of them there should be, see preStop in _pod.tpl.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
rules:
  - apiGroups: [apps]
    resources: [statefulsets/scale]
    resourceNames: [{{ $name }}]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }} }
subjects:
  - { kind: ServiceAccount, name: {{ $name }} }
{{- end }}
