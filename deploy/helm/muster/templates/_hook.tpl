{{/*
A job that calls the Kubernetes API as a hook, and its role. Takes:
  chart   the context of the chart
  task    the end of the objects' names, and the name of the container
  hooks   when the job runs
  rule    what the job may do
  script  what it runs
*/}}
{{- define "muster.hookJob" }}
{{- $values := .chart.Values }}
{{- $name := print (include "muster.name" .chart) "-" .task }}
{{- $hook := dict "helm.sh/hook" .hooks "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
{{- $before := merge (dict "helm.sh/hook-weight" "-1") $hook | toJson }}
{{- $security := dict "runAsNonRoot" true "seccompProfile" (dict "type" "RuntimeDefault") }}
{{- if include "muster.hasFixedUser" .chart }}
  {{- $_ := set $security "runAsUser" 8848 }}
{{- end }}
{{- $pod := dict "restartPolicy" "OnFailure" "serviceAccountName" $name "enableServiceLinks" false "securityContext" $security }}
{{- $given := pick ($values.pod | default dict) "imagePullSecrets" "nodeSelector" "tolerations" "securityContext" }}
{{- include "muster.merge" (list $pod $given) }}
apiVersion: v1
kind: ServiceAccount
metadata: { name: {{ $name }}, annotations: {{ $before }} }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: { name: {{ $name }}, annotations: {{ $before }} }
rules:
  - {{ toJson .rule }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: { name: {{ $name }}, annotations: {{ $before }} }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }} }
subjects:
  - { kind: ServiceAccount, name: {{ $name }} }
---
apiVersion: batch/v1
kind: Job
metadata: { name: {{ $name }}, annotations: {{ toJson $hook }} }
spec:
  template:
    metadata:
      # A sidecar would keep the job from ending.
      labels: { sidecar.istio.io/inject: "false" }
      annotations: { linkerd.io/inject: disabled }
    spec:
      {{- toYaml $pod | nindent 6 }}
      containers:
        - name: {{ .task }}
          image: {{ include "muster.image" .chart }}
          imagePullPolicy: {{ $values.imagePullPolicy }}
          command: ["/bin/sh", "-ec"]
          args:
            - |
              {{- trim .script | nindent 14 }}
          resources:
            requests: { cpu: 10m, memory: 32Mi }
            limits: { cpu: "1", memory: 256Mi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
{{- end }}
