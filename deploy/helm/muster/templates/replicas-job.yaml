{{/* Takes the name of the StatefulSet, and its new list of managed fields. */}}
{{- define "muster.releaseReplicas" }}
account=/var/run/secrets/kubernetes.io/serviceaccount
patch=$(echo {{ dict "metadata" (dict "managedFields" .managedFields) | toJson | b64enc }} | base64 -d)
printf 'header = "Authorization: Bearer %s"' "$(cat $account/token)" |
  curl -fsS -m 30 --cacert $account/ca.crt -K - -X PATCH -H 'Content-Type: application/merge-patch+json' -d "$patch" -o /dev/null \
    "https://kubernetes.default.svc/apis/apps/v1/namespaces/$(cat $account/namespace)/statefulsets/{{ .name }}"
{{- end }}

{{- /*
An upgrade sets the number of replicas to the value `nodes`. `kubectl scale` makes kubectl the owner of that field, and Helm 4's server-side
apply refuses to change a field of another owner. A template cannot force the change. So in this case only, a job first removes the field
from its other owners. The job does not scale: if the upgrade fails, the nodes stay as they are.
*/}}
{{- $name := include "muster.name" . }}
{{- $live := dict }}
{{- if .Release.IsUpgrade }}
  {{- $live = lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- end }}
{{- $managedFields := dig "metadata" "managedFields" (list) $live }}
{{- $isAppliedByHelm := false }}
{{- $hasOtherOwner := false }}
{{- range $managedFields }}
  {{- $fieldsOfSpec := dig "fieldsV1" "f:spec" (dict) . }}
  {{- if and (hasPrefix "helm" (toString .manager)) (eq .operation "Apply") }}
    {{- $isAppliedByHelm = true }}
  {{- else if hasKey $fieldsOfSpec "f:replicas" }}
    {{- $hasOtherOwner = true }}
    {{- /* $fieldsOfSpec is a part of $managedFields, so this changes the list that the job writes. */}}
    {{- $_ := unset $fieldsOfSpec "f:replicas" }}
    {{- /* An empty spec would keep this owner. The next `kubectl scale` would list it twice, and Kubernetes would drop either entry. */}}
    {{- if not $fieldsOfSpec }}
      {{- $_ := unset .fieldsV1 "f:spec" }}
    {{- end }}
  {{- end }}
{{- end }}
{{- $changesReplicas := ne (dig "spec" "replicas" 0 $live | int) (int .Values.nodes) }}
{{- if and $isAppliedByHelm $hasOtherOwner $changesReplicas }}
{{- $rule := dict "apiGroups" (list "apps") "resources" (list "statefulsets") "resourceNames" (list $name) "verbs" (list "patch") }}
{{- $script := include "muster.releaseReplicas" (dict "name" $name "managedFields" $managedFields) }}
{{ include "muster.hookJob" (dict "chart" . "task" "replicas" "hooks" "pre-upgrade" "rule" $rule "script" $script) }}
{{- end }}
