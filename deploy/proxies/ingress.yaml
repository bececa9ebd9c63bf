# The console and the HTTP APIs of ../kubernetes/muster.yaml. The readiness probe of the pods asks /health/ready.
# gRPC clients use the Service, because an Ingress does not keep their connections apart.
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: muster
  # For ingress-nginx: a long poll waits for up to 60 s, and the nodes limit the size of uploads.
  # Nacos's clients put passwords and tokens into their URLs, which the access log would show.
  annotations:
    traefik.ingress.kubernetes.io/router.observability.accesslogs: "false"
    nginx.ingress.kubernetes.io/enable-access-log: "false"
    nginx.ingress.kubernetes.io/proxy-read-timeout: "600"
    nginx.ingress.kubernetes.io/proxy-body-size: "0"
    nginx.ingress.kubernetes.io/proxy-connect-timeout: "1"
spec:
  tls:
    - { hosts: [registry.example], secretName: registry-tls }
  rules:
    - host: registry.example
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service: { name: muster, port: { name: http } }
---
# Only for ingress-nginx: remove it for any other controller, also for F5's NGINX, which lets only one Ingress have a host.
# A heartbeat on a pooled connection to a dead machine hangs until the timeout, and its instance would expire meanwhile.
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: muster-heartbeats
  annotations:
    nginx.ingress.kubernetes.io/enable-access-log: "false"
    nginx.ingress.kubernetes.io/proxy-read-timeout: "2"
    nginx.ingress.kubernetes.io/proxy-connect-timeout: "1"
spec:
  tls:
    - { hosts: [registry.example], secretName: registry-tls }
  rules:
    - host: registry.example
      http:
        paths:
          - path: /nacos/v1/ns/instance/beat
            pathType: Exact
            backend:
              service: { name: muster, port: { name: http } }
          - path: /nacos/v2/ns/instance/beat
            pathType: Exact
            backend:
              service: { name: muster, port: { name: http } }
