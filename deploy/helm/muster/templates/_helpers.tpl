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
