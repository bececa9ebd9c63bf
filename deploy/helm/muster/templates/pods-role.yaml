{{- $name := include "muster.name" . }}
{{- if include "muster.podsMode" . }}
{{- /* Releases of the same name in other namespaces can watch the same pods. */}}
{{- $role := printf "%s:%s:pods" .Release.Namespace $name }}
{{- range .Values.pods.namespaces | default (list "") }}
{{- $kind := empty . | ternary "ClusterRole" "Role" }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}
metadata: { name: {{ quote $role }}{{ with . }}, namespace: {{ quote . }}{{ end }} }
rules:
  - { apiGroups: [""], resources: [pods], verbs: [list, watch] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}Binding
metadata: { name: {{ quote $role }}{{ with . }}, namespace: {{ quote . }}{{ end }} }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: {{ $kind }}, name: {{ quote $role }} }
subjects:
  - { kind: ServiceAccount, name: {{ $name }}, namespace: {{ quote $.Release.Namespace }} }
{{- end }}
{{- end }}
