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

{{/*
Takes two maps, and merges the second into the first: lists are appended, other values replaced, and null removes a key. The text "null"
does that too, because Helm 4 drops the nulls in the values.yaml of a parent chart.
*/}}
{{- define "muster.merge" }}
  {{- $into := first . }}
  {{- range $key, $value := last . }}
    {{- $old := get $into $key }}
    {{- if or (kindIs "invalid" $value) (eq (toString $value) "null") }}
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

{{/* A value as text. Helm reads the numbers of a file as floating-point numbers, and would print 20261231 as 2.0261231e+07. */}}
{{- define "muster.text" }}
  {{- if kindIs "string" . }}
    {{- . }}
  {{- else }}
    {{- toJson . }}
  {{- end }}
{{- end }}

{{/* Labels or annotations as JSON. Kubernetes accepts only texts there, but `--set a=1` gives a number, and `--set a=false` a boolean. */}}
{{- define "muster.texts" }}
  {{- $texts := dict }}
  {{- range $key, $value := . }}
    {{- if not (kindIs "invalid" $value) }}
      {{- $_ := set $texts $key (include "muster.text" $value) }}
    {{- end }}
  {{- end }}
  {{- toJson $texts }}
{{- end }}

{{/* The image, with the value imageTag. */}}
{{- define "muster.image" }}
  {{- $tag := include "muster.text" .Values.imageTag }}
  {{- if not (has $tag (list "" "null")) }}
    {{- regexReplaceAll "(:[^:/@]+)?(@.*)?$" .Values.image "" }}:{{ $tag }}
  {{- else }}
    {{- .Values.image }}
  {{- end }}
{{- end }}

{{/*
"true" if the pods name their user and group, or nothing. OpenShift refuses such pods, and assigns ids from the range of the namespace.
Nodes that already run with the chart's ids keep them, because another user could not use their files.
*/}}
{{- define "muster.hasFixedUser" }}
  {{- $wanted := toString .Values.fixedUser }}
  {{- if eq $wanted "true" }}
    {{- true }}
  {{- else if eq $wanted "false" }}
    {{- /* The result is empty. */}}
  {{- else if not (.Capabilities.APIVersions.Has "security.openshift.io/v1") }}
    {{- true }}
  {{- else }}
    {{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "muster.name" .) }}
    {{- $namesUser := dig "spec" "template" "spec" "securityContext" "runAsUser" 0 $live | int | eq 8848 }}
    {{- $hasPods := dig "status" "replicas" 0 $live | int | ne 0 }}
    {{- $isStopped := dig "spec" "replicas" 1 $live | int | eq 0 }}
    {{- /* If replicas are wanted but none exists, OpenShift has rejected the user 8848. */}}
    {{- if and $namesUser (or $hasPods $isStopped) }}
      {{- true }}
    {{- end }}
  {{- end }}
{{- end }}

{{/* Takes the chart's probe and the user's changes. Returns the merged probe as JSON, or nothing if `enabled` is false. */}}
{{- define "muster.probe" }}
  {{- $probe := first . | deepCopy }}
  {{- $changes := last . | default dict }}
  {{- /* Kubernetes refuses a probe with two handlers. */}}
  {{- if pick $changes "exec" "tcpSocket" "grpc" }}
    {{- $_ := unset $probe "httpGet" }}
  {{- end }}
  {{- include "muster.merge" (list $probe (omit $changes "enabled")) }}
  {{- if dig "enabled" true $changes }}
    {{- toJson $probe }}
  {{- end }}
{{- end }}

{{/* observe, on, or nothing. YAML reads on and off without quotes as true and false. `helm upgrade --reuse-values` can lack the value. */}}
{{- define "muster.podsMode" }}
  {{- get (dict "observe" "observe" "on" "on" "true" "on") (toString (.Values.pods).mode) }}
{{- end }}

{{/* The port of the DNS listener, or nothing. */}}
{{- define "muster.dnsPort" }}
  {{- with (.Values.settings).MUSTER_DNS__LISTEN }}
    {{- toString . | splitList ":" | last }}
  {{- end }}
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
