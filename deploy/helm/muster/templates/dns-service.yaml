{{- /*
Helm 3 and `kubectl apply` merge lists of ports by number. If an upgrade adds UDP and TCP with one number to the main Service and to the
container, Kubernetes drops TCP. This Service is created with both, and needs only the container's port for UDP.
*/}}
{{- $name := include "muster.name" . }}
{{- with include "muster.dnsPort" . }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-resolver
  labels: { app: {{ $name }} }
spec:
  {{- with ($.Values.service).ipFamilyPolicy }}
  ipFamilyPolicy: {{ . }}
  {{- end }}
  {{- with ($.Values.service).ipFamilies }}
  ipFamilies: {{ toJson . }}
  {{- end }}
  selector: { app: {{ $name }} }
  ports:
    # A patch reaches only the first entry with a number. So only that entry may depend on the port of the listener.
    - { name: dns-tcp, port: 53, targetPort: {{ . }}, protocol: TCP }
    - { name: dns, port: 53, targetPort: dns, protocol: UDP }
{{- end }}
