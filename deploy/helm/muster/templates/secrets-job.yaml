{{- /* A template cannot generate a secret once: Argo CD renders it without `lookup`, so each sync would replace the key. */}}
{{- if .Values.generateSecrets }}
{{- if eq .Values.adminSecret .Values.clusterKeySecret }}
  {{- fail "generateSecrets needs different names in adminSecret and clusterKeySecret" }}
{{- end }}
{{- $name := print (include "muster.name" .) "-secrets" }}
{{- $hook := dict "helm.sh/hook" "pre-install,pre-upgrade" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
{{- $before := merge (dict "helm.sh/hook-weight" "-1") $hook | toJson }}
{{- $pod := dict "restartPolicy" "OnFailure" "serviceAccountName" $name "enableServiceLinks" false }}
{{- $_ := set $pod "securityContext" (dict "runAsNonRoot" true "runAsUser" 8848 "seccompProfile" (dict "type" "RuntimeDefault")) }}
{{- include "muster.merge" (list $pod (pick (.Values.pod | default dict) "imagePullSecrets" "nodeSelector" "tolerations" "securityContext")) }}
apiVersion: v1
kind: ServiceAccount
metadata: { name: {{ $name }}, annotations: {{ $before }} }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: { name: {{ $name }}, annotations: {{ $before }} }
rules:
  - { apiGroups: [""], resources: [secrets], verbs: [create] }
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
    spec:
      {{- toYaml $pod | nindent 6 }}
      containers:
        - name: secrets
          image: {{ include "muster.image" . }}
          imagePullPolicy: {{ .Values.imagePullPolicy }}
          command: ["/bin/sh", "-ec"]
          # Status 409 says that the secret exists.
          args:
            - |
              account=/var/run/secrets/kubernetes.io/serviceaccount
              create() {
                content=$(muster key new)
                status=$(printf 'header = "Authorization: Bearer %s"\ndata = {"metadata":{"name":"%s"},"stringData":{"%s":"%s"}}\n' \
                  "$(cat $account/token)" "$1" "$2" "$content" |
                  curl -sS -m 30 --cacert $account/ca.crt -K - -H 'Content-Type: application/json' -o /dev/null -w '%{http_code}' \
                    "https://kubernetes.default.svc/api/v1/namespaces/$(cat $account/namespace)/secrets")
                echo "$1: status $status"
                [ "$status" = 201 ] || [ "$status" = 409 ]
              }
              create {{ .Values.clusterKeySecret }} cluster.key
              {{- with .Values.adminSecret }}
              create {{ . }} password
              {{- end }}
          resources:
            requests: { cpu: 10m, memory: 32Mi }
            limits: { cpu: "1", memory: 256Mi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
{{- end }}
