{{/* Status 409 says that the secret exists. */}}
{{- define "muster.createSecrets" }}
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
{{- end }}

{{- /* A template cannot generate a secret once: Argo CD renders it without `lookup`, so each sync would replace the key. */}}
{{- if .Values.generateSecrets }}
{{- if eq .Values.adminSecret .Values.clusterKeySecret }}
  {{- fail "generateSecrets needs different names in adminSecret and clusterKeySecret" }}
{{- end }}
{{- $rule := dict "apiGroups" (list "") "resources" (list "secrets") "verbs" (list "create") }}
{{- $script := include "muster.createSecrets" . }}
{{ include "muster.hookJob" (dict "chart" . "task" "secrets" "hooks" "pre-install,pre-upgrade" "rule" $rule "script" $script) }}
{{- end }}
