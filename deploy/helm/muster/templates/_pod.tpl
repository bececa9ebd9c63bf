{{/* The pod of a node, before the value `pod` is merged into it. Takes Values, name, settings, https and hasFixedUser. */}}
{{- define "muster.pod" }}
{{- $name := .name }}
{{- $settings := .settings }}
{{- $https := .https }}
{{- $choosesListen := eq (get $settings "MUSTER_LISTEN" | toString) "0.0.0.0:8848" }}
# Otherwise Kubernetes sets variables such as MUSTER_PORT, which look like settings.
enableServiceLinks: false
{{- if or .Values.scaling (include "muster.podsMode" .) }}
serviceAccountName: {{ $name }}
{{- else }}
automountServiceAccountToken: false
{{- end }}
# Must be longer than the sum of the [shutdown] settings and 21 s, which a node needs at most to leave the cluster.
terminationGracePeriodSeconds: 60
securityContext:
  runAsNonRoot: true
  {{- if .hasFixedUser }}
  runAsUser: 8848
  fsGroup: 8848
  {{- end }}
  # Otherwise Kubernetes gives the group access to all files at each start, and muster takes it away again with a warning.
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
affinity:
  podAntiAffinity:
    preferredDuringSchedulingIgnoredDuringExecution:
      - weight: 100
        podAffinityTerm:
          topologyKey: kubernetes.io/hostname
          labelSelector:
            matchLabels: { app: {{ $name }} }
{{- if and .Values.spreadOverZones (not (.Values.pod).topologySpreadConstraints) }}
topologySpreadConstraints:
  - maxSkew: 1
    topologyKey: topology.kubernetes.io/zone
    whenUnsatisfiable: ScheduleAnyway
    labelSelector:
      matchLabels: { app: {{ $name }} }
{{- end }}
containers:
  - name: muster
    image: {{ include "muster.image" . }}
    imagePullPolicy: {{ .Values.imagePullPolicy }}
    command: ["/bin/sh", "-c"]
    # A node that kubectl has added is not in the list of members, and appends itself. A new node joins the running cluster. The names
    # get the namespace, so that they resolve in all others. exec replaces the shell, so that the node receives SIGTERM.
    # A first node whose list has only itself would found a second cluster after the loss of its disk, so kubectl cannot grow such a list.
    # [::] accepts IPv4 too, but a kernel without IPv6 refuses it. So a node listens there only if its pod has an IPv6 address.
    args:
      - |
        id=$(( ${HOSTNAME##*-} + 1 ))
        case ",$MUSTER_MEMBERS" in
          *",$id@"*) ;;
          ,*,*) MUSTER_MEMBERS=$MUSTER_MEMBERS,$id@$HOSTNAME.{{ $name }}-peers:8848 ;;
          *) echo "a cluster of one node grows only with a longer MUSTER_MEMBERS; with Helm, set the value nodes" >&2; exit 1 ;;
        esac
        MUSTER_MEMBERS=$(echo "$MUSTER_MEMBERS" | sed "s/\.{{ $name }}-peers:/.{{ $name }}-peers.$NODE_NAMESPACE.svc:/g")
        {{- if .Values.scaling }}
        case $MUSTER_MEMBERS in
          *,*) export MUSTER_JOIN=true ;;
        esac
        {{- end }}
        {{- if $choosesListen }}
        case $NODE_ADDRESSES in
          *:*) export MUSTER_LISTEN='[::]:8848' ;;
        esac
        {{- end }}
        exec muster server --id "$id"
    env:
      - { name: NODE_NAMESPACE, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
      - { name: NODE_ADDRESSES, valueFrom: { fieldRef: { fieldPath: status.podIPs } } }
      {{- range $key, $value := $settings }}
      - { name: {{ $key }}, value: {{ include "muster.text" $value | quote }} }
      {{- end }}
      {{- range .Values.extraEnv }}
      {{- $valueAsText := pick . "value" | include "muster.texts" | fromJson }}
      - {{ merge $valueAsText (omit . "value") | toJson }}
      {{- end }}
    envFrom:
      - configMapRef: { name: {{ $name }}-members }
    {{- if .Values.scaling }}
    # When the number of replicas was reduced, the nodes above it leave the cluster. Otherwise they would still count for the
    # majority. If the number is 0, or if three requests to Kubernetes fail, the node remains a member.
    lifecycle:
      preStop:
        exec:
          command:
            - /bin/sh
            - -c
            - |
              account=/var/run/secrets/kubernetes.io/serviceaccount
              url=https://kubernetes.default.svc/apis/apps/v1/namespaces/$(cat $account/namespace)/statefulsets
              for pause in 0 1 1; do
                sleep $pause
                scale=$(printf 'header = "Authorization: Bearer %s"' "$(cat $account/token)" |
                  curl -fsS -m 3 --cacert $account/ca.crt -K - "$url/${HOSTNAME%-*}/scale") && break
                # A request that timed out may have printed a part of the answer.
                scale=
              done
              if [ -z "$scale" ]; then
                echo "Kubernetes does not tell the number of replicas, so this node remains a member" >&2
                exit 1
              fi
              replicas=$(echo "$scale" | tr -d '[:space:]' | sed -n 's/.*"spec":{"replicas":\([1-9][0-9]*\).*/\1/p')
              if [ -n "$replicas" ] && [ "${HOSTNAME##*-}" -ge "$replicas" ]; then
                install -m 600 /dev/null "$MUSTER_DATA_DIR/leave"
              fi
    {{- end }}
    ports:
      - { name: http, containerPort: 8848 }
      - { name: grpc, containerPort: 9848 }
      - { name: peers, containerPort: 9849 }
      - { name: push, containerPort: 8848, protocol: UDP }
      {{- range (include "muster.optionalPorts" . | fromYaml).ports }}
      - { name: {{ .name }}, containerPort: {{ .port }}, protocol: {{ .protocol }} }
      {{- end }}
    {{- $port := dict "port" "http" }}
    {{- if $https }}
      {{- $_ := set $port "scheme" "HTTPS" }}
    {{- end }}
    {{- $live := dict "httpGet" (merge (dict "path" "/health/live") $port) "periodSeconds" 5 "failureThreshold" 6 }}
    {{- $ready := dict "httpGet" (merge (dict "path" "/health/ready") $port) "periodSeconds" 2 }}
    {{- if .Values.startupProbe }}
    {{- with include "muster.probe" (list $live .Values.startupProbe) }}
    startupProbe: {{ . }}
    {{- end }}
    {{- end }}
    {{- with include "muster.probe" (list $live .Values.livenessProbe) }}
    livenessProbe: {{ . }}
    {{- end }}
    {{- with include "muster.probe" (list $ready .Values.readinessProbe) }}
    readinessProbe: {{ . }}
    {{- end }}
    {{- /* Not in values.yaml, where Helm would merge the requests with limits that can be lower. */}}
    resources:
      {{- .Values.resources | default (dict "requests" (dict "cpu" "100m" "memory" "256Mi")) | toYaml | nindent 6 }}
    securityContext:
      allowPrivilegeEscalation: false
      readOnlyRootFilesystem: true
      capabilities: { drop: [ALL] }
    volumeMounts:
      - { name: data, mountPath: /var/lib/muster }
      - { name: cluster-key, mountPath: /etc/muster/cluster, readOnly: true }
      {{- if .Values.tlsSecret }}
      - { name: tls, mountPath: /etc/muster/tls, readOnly: true }
      {{- end }}
      {{- if .Values.storageKeySecret }}
      - { name: storage-key, mountPath: /etc/muster/storage, readOnly: true }
      {{- end }}
      {{- if .Values.backupClaim }}
      - { name: backups, mountPath: /var/backups/muster }
      {{- end }}
      {{- if .Values.adminSecret }}
      - { name: admin, mountPath: /etc/muster/admin, readOnly: true }
      {{- end }}
      {{- range .Values.extraVolumeMounts }}
      - {{ toJson . }}
      {{- end }}
volumes:
  # The shared key of the nodes. A changed secret is used within two minutes, without a restart.
  - name: cluster-key
    secret: { secretName: {{ .Values.clusterKeySecret }}, defaultMode: 0440 }
  {{- if .Values.tlsSecret }}
  - name: tls
    secret: { secretName: {{ .Values.tlsSecret }}, defaultMode: 0440 }
  {{- end }}
  {{- with .Values.storageKeySecret }}
  - name: storage-key
    secret: { secretName: {{ . }}, defaultMode: 0440 }
  {{- end }}
  {{- with .Values.backupClaim }}
  - name: backups
    persistentVolumeClaim: { claimName: {{ . }} }
  {{- end }}
  {{- with .Values.adminSecret }}
  - name: admin
    secret: { secretName: {{ . }}, defaultMode: 0440 }
  {{- end }}
  {{- range .Values.extraVolumes }}
  - {{ toJson . }}
  {{- end }}
{{- end }}
