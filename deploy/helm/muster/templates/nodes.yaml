{{- $name := include "muster.name" . }}
{{- $members := list }}
{{- range $pod := until (int .Values.nodes) }}
  {{- $members = append $members (printf "%d@%s-%d.%s-peers:8848" (add $pod 1) $name $pod $name) }}
{{- end }}
{{- $settings := dict
  "MUSTER_ACCESS__MODE" .Values.access
  "MUSTER_DATA_DIR" "/var/lib/muster"
  "MUSTER_LISTEN" "0.0.0.0:8848"
  "MUSTER_LOG__FORMAT" "json"
  "MUSTER_PEER__CLUSTER_KEY" "/etc/muster/cluster/cluster.key"
}}
{{- $hasFixedUser := include "muster.hasFixedUser" . }}
{{- if not $hasFixedUser }}
  {{- /* An assigned user has the home folder /, where `muster login` cannot store its token. */}}
  {{- $_ := set $settings "HOME" "/var/lib/muster" }}
{{- end }}
{{- if .Values.tlsSecret }}
  {{- $_ := set $settings "MUSTER_TLS__CERTIFICATE" "/etc/muster/tls/tls.crt" }}
  {{- $_ := set $settings "MUSTER_TLS__KEY" "/etc/muster/tls/tls.key" }}
  {{- if .Values.plaintextToo }}
    {{- $_ := set $settings "MUSTER_TLS__HTTP_PLAINTEXT_TOO" "true" }}
    {{- $_ := set $settings "MUSTER_TLS__GRPC_PLAINTEXT_TOO" "true" }}
  {{- end }}
{{- end }}
{{- if .Values.storageKeySecret }}
  {{- $_ := set $settings "MUSTER_STORAGE__KEY_FILE" "/etc/muster/storage/storage.key" }}
{{- end }}
{{- if .Values.backupClaim }}
  {{- $_ := set $settings "MUSTER_BACKUP__DIR" "/var/backups/muster" }}
  {{- with get $settings "MUSTER_STORAGE__KEY_FILE" }}
    {{- $_ := set $settings "MUSTER_BACKUP__KEY_FILE" . }}
  {{- end }}
{{- end }}
{{- if .Values.adminSecret }}
  {{- $_ := set $settings "MUSTER_ACCESS__FIRST_ADMIN_PASSWORD_FILE" "/etc/muster/admin/password" }}
{{- end }}
{{- with include "muster.podsMode" . }}
  {{- $_ := set $settings "MUSTER_PODS__MODE" . }}
  {{- with $.Values.pods.namespaces }}
    {{- $_ := set $settings "MUSTER_PODS__NAMESPACES" (join "," .) }}
  {{- end }}
{{- end }}
{{- $given := .Values.settings | default dict }}
{{- if and (hasKey $given "MUSTER_PODS__MODE") (not (hasKey $given "MUSTER_PODS__KUBECONFIG")) }}
  {{- fail "set the value pods.mode instead of settings.MUSTER_PODS__MODE, so that the chart creates the role" }}
{{- end }}
{{- /* Helm 4 refuses two variables with the same name, so these values replace those above. */}}
{{- range $key, $value := .Values.settings }}
  {{- $_ := set $settings $key $value }}
{{- end }}
{{- range .Values.extraEnv }}
  {{- $_ := unset $settings .name }}
{{- end }}
{{- $annotations := dict "prometheus.io/scrape" "true" "prometheus.io/port" "8848" "prometheus.io/path" "/metrics" }}
{{- $https := and .Values.tlsSecret (ne (get $settings "MUSTER_TLS__HTTP" | toString | lower) "off") }}
{{- if $https }}
  {{- $_ := set $annotations "prometheus.io/scheme" "https" }}
{{- end }}
{{- $pod := include "muster.pod" (dict "Values" .Values "name" $name "settings" $settings "https" $https "hasFixedUser" $hasFixedUser) | fromYaml }}
{{- with $pod.Error }}
  {{- fail . }}
{{- end }}
{{- include "muster.merge" (list $pod .Values.pod) }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-members
data:
  # The list counts for the first start of a node. It is not in the StatefulSet, because a change there restarts all nodes.
  MUSTER_MEMBERS: {{ join "," $members | quote }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: { app: {{ $name }} }
spec:
  serviceName: {{ $name }}-peers
  replicas: {{ .Values.nodes }}
  # Start all pods at once. The first node becomes ready only when it can reach a majority.
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app: {{ $name }} }
  template:
    metadata:
      labels:
        {{- merge (dict "app" $name) (include "muster.texts" .Values.podLabels | fromJson) | toYaml | nindent 8 }}
      # Prometheus needs a login for /metrics: set basic_auth in its scrape configuration.
      annotations:
        {{- mergeOverwrite $annotations (include "muster.texts" .Values.podAnnotations | fromJson) | toYaml | nindent 8 }}
    spec:
      {{- toYaml $pod | nindent 6 }}
  volumeClaimTemplates:
    # Kubernetes adds apiVersion and kind. Without them, tools that compare this list with the live one see a difference.
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.class }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests: { storage: {{ .Values.storage.size }} }
