{{/*
The name of the objects. As a subchart, it differs from the name of the release, which the parent uses. Nodes that already run under the
name of the release keep it, because their disks and addresses depend on it.
*/}}
{{- define "muster.name" }}
  {{- if .Values.fullnameOverride }}
    {{- .Values.fullnameOverride }}
  {{- else if not (contains "/charts/" .Template.BasePath) }}
    {{- .Release.Name }}
  {{- else if lookup "v1" "ConfigMap" .Release.Namespace (print .Release.Name "-members") | dig "data" "MUSTER_MEMBERS" "" }}
    {{- .Release.Name }}
  {{- else }}
    {{- /* Kubernetes cannot create the pods of a StatefulSet with a longer name than 52 characters. */}}
    {{- $suffix := print "-" .Chart.Name | lower }}
    {{- print (trunc (sub 52 (len $suffix) | int) .Release.Name) $suffix }}
  {{- end }}
{{- end }}

{{/* Takes two maps, and merges the second into the first: lists are appended, other values replaced, and null removes a key. */}}
{{- define "muster.merge" }}
  {{- $into := first . }}
  {{- range $key, $value := last . }}
    {{- $old := get $into $key }}
    {{- if kindIs "invalid" $value }}
      {{- $_ := unset $into $key }}
    {{- else if and (kindIs "map" $old) (kindIs "map" $value) }}
      {{- include "muster.merge" (list $old $value) }}
    {{- else if and (kindIs "slice" $old) (kindIs "slice" $value) }}
      {{- $_ := set $into $key (concat $old $value) }}
    {{- else }}
      {{- $_ := set $into $key $value }}
    {{- end }}
  {{- end }}
{{- end }}

{{/* The image, with the value imageTag. */}}
{{- define "muster.image" }}
  {{- if .Values.imageTag }}
    {{- regexReplaceAll "(:[^:/@]+)?(@.*)?$" .Values.image "" }}:{{ .Values.imageTag }}
  {{- else }}
    {{- .Values.image }}
  {{- end }}
{{- end }}

{{/* observe, on, or nothing. YAML reads on and off without quotes as true and false. `helm upgrade --reuse-values` can lack the value. */}}
{{- define "muster.podsMode" }}
  {{- get (dict "observe" "observe" "on" "on" "true" "on") (toString (.Values.pods).mode) }}
{{- end }}

{{/* The ports of the listeners that the value `settings` turns on, as a list under the key `ports`. */}}
{{- define "muster.optionalPorts" }}
ports:
  {{- $dns := list "MUSTER_DNS__LISTEN" }}
  {{- range list (concat $dns (list "dns" "UDP")) (concat $dns (list "dns-tcp" "TCP")) (list "MUSTER_EUREKA__LISTEN" "eureka" "TCP") (list "MUSTER_COLLECTOR__GRPC_LISTEN" "collector" "TCP") }}
    {{- $listener := . }}
    {{- with get ($.Values.settings | default dict) (first .) }}
  - { name: {{ index $listener 1 }}, port: {{ toString . | splitList ":" | last }}, protocol: {{ last $listener }} }
    {{- end }}
  {{- end }}
{{- end }}
