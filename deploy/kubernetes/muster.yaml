# muster key new | kubectl create secret generic muster-cluster-key --from-file=cluster.key=/dev/stdin
# kubectl apply -f deploy/kubernetes/muster.yaml
#
# The chart in deploy/helm creates the same objects, and has more options. tests/packaging/manifests.py compares them, so change both.
#
# Starts three nodes, muster-0 to muster-2, each with its own disk. The id of a node is the number of its pod plus 1, so it stays the
# same when the pod gets another address.
apiVersion: v1
kind: Service
metadata:
  name: muster-peers
  labels: { app: muster }
spec:
  # A headless service gives each pod a DNS name. The names must exist before the pods are ready, because the nodes need each other to
  # become ready.
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: muster }
  ports:
    - { name: peers, port: 9849 }
---
apiVersion: v1
kind: Service
metadata:
  name: muster
  labels: { app: muster }
spec:
  selector: { app: muster }
  ports:
    - { name: http, port: 8848, targetPort: http }
    # gRPC clients add 1000 to the port 8848. A node knows a client by its connection, so a service mesh must not treat it as HTTP/2.
    - { name: grpc, port: 9848, targetPort: grpc, appProtocol: tcp }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: muster
spec:
  # Persistent writes need a majority of the nodes.
  maxUnavailable: 1
  selector:
    matchLabels: { app: muster }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: muster
spec:
  podSelector:
    matchLabels: { app: muster }
  policyTypes: [Ingress]
  ingress:
    - ports:
        - { port: http, protocol: TCP }
        - { port: grpc, protocol: TCP }
        - { port: push, protocol: UDP }
    # Istio's ambient mode tunnels all connections through this port. Without Istio, nothing listens there.
    - ports:
        - { port: 15008, protocol: TCP }
    # Only other nodes can connect to the port for members.
    - from:
        - podSelector:
            matchLabels: { app: muster }
      ports:
        - { port: peers, protocol: TCP }
---
# Lets the pods read how many of them there should be, see preStop below.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: muster
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: muster
rules:
  - apiGroups: [apps]
    resources: [statefulsets/scale]
    resourceNames: [muster]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: muster
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: muster }
subjects:
  - { kind: ServiceAccount, name: muster }
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: muster-members
data:
  # The list counts for the first start of a node. It is not in the StatefulSet, because a change there restarts all nodes.
  MUSTER_MEMBERS: "1@muster-0.muster-peers:8848,2@muster-1.muster-peers:8848,3@muster-2.muster-peers:8848"
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: muster
  labels: { app: muster }
spec:
  serviceName: muster-peers
  replicas: 3
  # Start all pods at once. The first node becomes ready only when it can reach a majority.
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app: muster }
  template:
    metadata:
      labels: { app: muster }
      # Prometheus needs a login for /metrics: set basic_auth in its scrape configuration.
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "8848"
        prometheus.io/path: /metrics
    spec:
      # Otherwise Kubernetes sets variables such as MUSTER_PORT, which look like settings.
      enableServiceLinks: false
      serviceAccountName: muster
      # Must be longer than the sum of the [shutdown] settings and 21 s, which a node needs at most to leave the cluster.
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        # On OpenShift, remove these two lines, and set the variable HOME to /var/lib/muster.
        runAsUser: 8848
        fsGroup: 8848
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
                  matchLabels: { app: muster }
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app: muster }
      containers:
        - name: muster
          image: muster
          imagePullPolicy: IfNotPresent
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
                ,*,*) MUSTER_MEMBERS=$MUSTER_MEMBERS,$id@$HOSTNAME.muster-peers:8848 ;;
                *) echo "a cluster of one node grows only with a longer MUSTER_MEMBERS; with Helm, set the value nodes" >&2; exit 1 ;;
              esac
              MUSTER_MEMBERS=$(echo "$MUSTER_MEMBERS" | sed "s/\.muster-peers:/.muster-peers.$NODE_NAMESPACE.svc:/g")
              case $MUSTER_MEMBERS in
                *,*) export MUSTER_JOIN=true ;;
              esac
              case $NODE_ADDRESSES in
                *:*) export MUSTER_LISTEN='[::]:8848' ;;
              esac
              exec muster server --id "$id"
          env:
            - { name: NODE_NAMESPACE, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
            - { name: NODE_ADDRESSES, valueFrom: { fieldRef: { fieldPath: status.podIPs } } }
            # Clients have to log in. docs/guide/kubernetes.md shows how to create the first administrator.
            # For a running fleet, begin with the value observe.
            - { name: MUSTER_ACCESS__MODE, value: enforced }
            - { name: MUSTER_DATA_DIR, value: /var/lib/muster }
            - { name: MUSTER_LISTEN, value: "0.0.0.0:8848" }
            - { name: MUSTER_LOG__FORMAT, value: json }
            - { name: MUSTER_PEER__CLUSTER_KEY, value: /etc/muster/cluster/cluster.key }
            # TLS for clients. Create a secret named muster-tls of type kubernetes.io/tls. A renewed certificate is used within two
            # minutes, without a restart. Add `scheme: HTTPS` to the probes below. If you set a client authority, also set
            # MUSTER_TLS__HTTP to tls, because the probes of Kubernetes have no client certificate.
            # - { name: MUSTER_TLS__CERTIFICATE, value: /etc/muster/tls/tls.crt }
            # - { name: MUSTER_TLS__KEY, value: /etc/muster/tls/tls.key }
            # - { name: MUSTER_TLS__CLIENT_AUTHORITY, value: /etc/muster/tls/ca.crt }
            # - { name: MUSTER_TLS__HTTP, value: tls }
          envFrom:
            - configMapRef: { name: muster-members }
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
          ports:
            - { name: http, containerPort: 8848 }
            - { name: grpc, containerPort: 9848 }
            - { name: peers, containerPort: 9849 }
            - { name: push, containerPort: 8848, protocol: UDP }
          livenessProbe:
            httpGet: { path: /health/live, port: http }
            periodSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /health/ready, port: http }
            periodSeconds: 2
          resources:
            requests: { cpu: 100m, memory: 256Mi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/muster }
            - { name: cluster-key, mountPath: /etc/muster/cluster, readOnly: true }
            # - { name: tls, mountPath: /etc/muster/tls, readOnly: true }
      volumes:
        # The shared key of the nodes. A changed secret is used within two minutes, without a restart.
        - name: cluster-key
          secret: { secretName: muster-cluster-key, defaultMode: 0440 }
        # - name: tls
        #   secret: { secretName: muster-tls, defaultMode: 0440 }
  volumeClaimTemplates:
    # Kubernetes adds apiVersion and kind. Without them, tools that compare this list with the live one see a difference.
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 10Gi }
