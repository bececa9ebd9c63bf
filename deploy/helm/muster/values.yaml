# With these values, the chart creates the same objects as deploy/kubernetes/muster.yaml. tests/packaging/manifests.py compares them, so change both.
#
# muster key new | kubectl create secret generic muster-cluster-key --from-file=cluster.key=/dev/stdin
# helm install muster deploy/helm/muster

# For `condition: muster.enabled` in the dependencies of a parent chart.
enabled: true

# The name of the objects. Empty: the name of the release, or RELEASE-muster in a subchart. You cannot change it later.
fullnameOverride: ""

# The number of nodes. Use an odd number. You can change it later.
nodes: 3

# New pods join the cluster, and pods above a reduced number leave it. For this, the chart creates a role that lets the pods read the
# number of replicas. With false, you add and remove nodes yourself, see docs/operations/nodes.md.
scaling: true

# The image that deploy/Dockerfile builds.
image: muster
# If set, it replaces the tag in `image`. Write a tag such as "1.0" or "0123" in quotes, because YAML reads it as another number.
imageTag: ""
imagePullPolicy: IfNotPresent

# The secret with the shared key of the nodes, in the file cluster.key.
clusterKeySecret: muster-cluster-key

# A secret with the file password. If the cluster has no users, the nodes create the administrator `nacos` with it.
adminSecret: ""

# Lets a job create the secrets clusterKeySecret and adminSecret with random contents, unless they exist. It is a hook, which Argo CD
# runs, too. `helm uninstall` keeps the secrets, as it keeps the disks.
generateSecrets: false

# Lists that follow pods: "off", observe or "on". See docs/guide/kubernetes.md. The chart lets the nodes list and watch the pods of these
# namespaces, which must exist. Empty: of all namespaces.
pods:
  mode: "off"
  namespaces: []

# The address of the cluster for applications.
service:
  # ClusterIP, NodePort or LoadBalancer.
  type: ClusterIP
  annotations: {}
  # The port for HTTP on each machine. The one for gRPC is 1000 higher, where clients expect it. Empty: 30848 for the type NodePort, and
  # any ports for LoadBalancer. With the usual range of node ports, it can be 30000 to 31767.
  nodePort: null
  loadBalancerSourceRanges: []
  # In a dual-stack cluster, PreferDualStack gives the Service an address of each IP version. Empty: the cluster's first version.
  ipFamilyPolicy: ""
  ipFamilies: []

# The console and the HTTP APIs under a host name. gRPC clients use the Service, because an Ingress does not keep their connections apart.
ingress:
  enabled: false
  className: ""
  host: ""
  tlsSecret: ""
  annotations: {}
  # Set it with ingress-nginx, and with no other controller. A second Ingress then gives heartbeats a short timeout, so that the instances
  # of 1.x clients do not expire when the machine of a node dies.
  heartbeats: false

# A secret of type kubernetes.io/tls. Clients must use TLS if it is set. If you also set MUSTER_TLS__CLIENT_AUTHORITY below, set
# MUSTER_TLS__HTTP to tls, because the probes of Kubernetes have no client certificate.
tlsSecret: ""
# With tlsSecret, also serves clients without TLS, while you move them one at a time. See docs/guide/tls.md.
plaintextToo: false

# A secret with the file storage.key, which encrypts the disks of the nodes and the backups. After a change of the secret, restart the
# pods. See docs/features/encryption.md.
storageKeySecret: ""

# An existing PersistentVolumeClaim for scheduled backups, which all nodes can mount (ReadWriteMany).
backupClaim: ""

# With enforced, clients have to log in. For a running fleet, begin with observe. docs/operations/access-control.md describes both, and how to create
# the first administrator.
access: enforced

# More settings, as environment variables. docs/reference/settings.md describes them. Write "off" in quotes, because YAML reads off as false. For
# example:
#   MUSTER_NAMING__METADATA_CHARS_MAX: 4096
# The Service and the NetworkPolicy get the ports of MUSTER_DNS__LISTEN, MUSTER_EUREKA__LISTEN and MUSTER_COLLECTOR__GRPC_LISTEN.
# DNS also gets the Service NAME-resolver, with the port 53.
settings: {}

# More variables, volumes and mounts of the nodes, and more labels and annotations of their pods, in the formats of Kubernetes.
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
podLabels: {}
podAnnotations: {}

# CPU and memory of each node, in the format of Kubernetes. docs/operations/sizing.md shows how much a node needs. Empty: requests
# of 100m and 256Mi, and no limits.
resources: {}

# Prefer machines in different zones. topologySpreadConstraints in `pod` replace this.
spreadOverZones: true

# More fields of the pods, such as imagePullSecrets, nodeSelector, affinity and securityContext. They are merged with those of the chart:
# lists are appended, and null removes a field. In the values.yaml of a parent chart, write "null" in quotes.
pod: {}

# Whether the pods run with the user and the group 8848. With false, the cluster must assign them, as OpenShift does. auto is false on
# OpenShift, unless the nodes already run with these ids, and true elsewhere.
fixedUser: auto

# Changes of the probes, in the format of Kubernetes, such as { timeoutSeconds: 5 }. `enabled: false` removes a probe. The nodes have a
# startup probe only if this value is not empty. Its defaults are those of the liveness probe.
livenessProbe: {}
readinessProbe: {}
startupProbe: {}

# The disk of each node. An empty class is the default class of the cluster. You cannot change these values later.
storage:
  size: 10Gi
  class: ""

# Only other nodes can connect to the port for members. In Istio's ambient mode, all pods of the mesh can, and need the cluster key.
networkPolicy: true

# Creates a ServiceMonitor for the Prometheus operator.
serviceMonitor:
  enabled: false
  # The labels by which your Prometheus finds it.
  labels: {}
  # More fields of the endpoint. The metrics need a login, and with tlsSecret also `scheme: https` and a `tlsConfig`. For example:
  #   basicAuth:
  #     username: { name: muster-metrics, key: username }
  #     password: { name: muster-metrics, key: password }
  endpoint: {}
