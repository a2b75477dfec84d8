# docs/reference/kubernetes.md explains these values. values.schema.json refuses all other keys.

# The chart ignores this value. A parent chart can name it as "condition: troop.enabled".
# enabled: true

image:
  # Build the image from the Dockerfile, and push it to a registry of yours.
  repository: troop
  # The default is the appVersion of the chart.
  tag: ""
  # With sha256:…, the digest selects the image, whatever the tag is.
  digest: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# traditional, control_plane or data_plane. Each role is a release of its own.
role: traditional

# For control planes and data planes: the name of a Secret with tls.crt and tls.key, and with ca.crt unless
# settings.cluster_mtls is shared. Pods follow a change of the Secret without a restart.
linkSecret: ""

# The Service at which control planes accept data planes. A load balancer must pass TCP on.
linkService:
  type: ClusterIP
  annotations: {}
  port: 8005
  # nodePort: 30805
  loadBalancerIP: ""
  loadBalancerClass: ""
  loadBalancerSourceRanges: []

# Except for data planes, more than one pod needs a Postgres server: settings.postgres.host or secrets.postgresUrl.
replicaCount: 3

# The settings of docs/reference/configuration.md, nested as in troop.yml. A change replaces the pods one by one.
settings:
  # Each worker uses up to one core. Raise resources.requests with this number. A control plane always has one.
  workers: 2
  proxy:
    access_log: /dev/stdout
    # A stopping pod accepts requests for this time, because load balancers learn of the stop a little later.
    drain_delay: 5s
    # Bytes for each worker. A pod sees the free space of its whole node, and not its own limit.
    body_disk_budget: 1073741824
  cluster:
    # For this many seconds, writes name a killed pod as lagging, and a node can start from its copy.
    # The default is 60, or 3600 with persistence and in hybrid mode.
    # ttl_on_failure: 60
    # Pods often join under load, so the others keep their caches.
    purge_on_join: self

# Keys of existing Secrets, each as {name: …, key: …}. Pods follow a change of the Secret without a restart.
secrets: {}
  # postgresPassword: {name: troop, key: postgres-password}
  # postgresUrl: {name: troop-db-app, key: uri}
  # postgresReadUrl: {name: troop, key: replica-url}
  # adminTokens: {name: troop, key: admin-tokens}
  # adminReadTokens: {name: troop, key: read-tokens}
  # clusterKeys: {name: troop, key: cluster-keys}
  # keyringKeys: {name: troop, key: keyring-keys}

# The kong.yml that describes the gateway, from at most one source. Pods follow a change without a restart.
declarative:
  # For example: --set-file declarative.text=kong.yml
  text: ""
  # The name of a ConfigMap or a Secret with the key kong.yml.
  existingConfigMap: ""
  existingSecret: ""
  # Whether a Job checks the file before an upgrade: true, false, or auto for a changed text that needs no other object.
  check: auto

# Gives each pod a volume for its local copy, so that its successor can start while Postgres is unreachable.
# The pods then belong to a StatefulSet. Uploads that do not fit into memory may take about half of the free space.
# The group of the volumes is 1001, unless podSecurityContext.fsGroup names another.
persistence:
  enabled: false
  size: 2Gi
  storageClass: ""

# The name of a Secret of the type kubernetes.io/tls, with the default certificate of the proxy.
tlsSecret: ""

# The family of the pods' first address: IPv4 or IPv6.
ipFamily: IPv4

# Ports for routes of TCP and TLS connections. Only containerPort is required.
streams: []
  # - {containerPort: 9443, servicePort: 8883, nodePort: 30883, tls: true}

# All ports of the proxy and of streams expect the PROXY protocol. List the load balancer in settings.trusted_ips.
proxyProtocol: false

service:
  type: LoadBalancer
  annotations: {}
  httpPort: 80
  httpsPort: 443
  # By default, Kubernetes chooses the node ports.
  # httpNodePort: 30080
  # httpsNodePort: 30443
  # With PreferDualStack or RequireDualStack, the proxy listens on IPv4 and IPv6.
  ipFamilyPolicy: ""
  loadBalancerIP: ""
  # Local keeps the address of the client.
  externalTrafficPolicy: ""
  loadBalancerClass: ""
  loadBalancerSourceRanges: []

# The Admin API's Service includes pods that are not ready, so that a pod without a configuration can get one.
adminService:
  # With true, no call meets a pod that starts or stops, and only `kubectl port-forward` reaches an unready one.
  readyOnly: false

# Needs the Prometheus Operator.
serviceMonitor:
  enabled: false
  interval: 30s
  labels: {}

autoscaling:
  enabled: false
  minReplicas: 3
  # A pod needs one connection to Postgres, which allows 100 by default, and opens up to 11 under load. An update adds one pod.
  maxReplicas: 6
  targetCPUUtilizationPercentage: 70

podDisruptionBudget:
  enabled: true
  maxUnavailable: 1
  # This value takes the place of maxUnavailable.
  # minAvailable: 2

# A new pod must be ready for this time before an update goes on.
minReadySeconds: 0

# With persistence, an update always stops one pod and then starts its successor.
updateStrategy:
  type: RollingUpdate
  rollingUpdate: {maxSurge: 1, maxUnavailable: 0}

# A pod is killed after this time, which must cover proxy.drain_delay and the longest request.
terminationGracePeriodSeconds: 75

# Without persistence, bodies can take 1.25 GiB of ephemeral-storage per worker. With a limit below that,
# lower settings.proxy.body_disk_budget, or the pod can be evicted.
# Two busy workers take about 310 MB. Without a memory limit, full caches add up to 256 MB.
resources:
  requests: {cpu: "1", memory: 384Mi}
  # limits: {memory: 512Mi}

# /health also answers while a node waits for Postgres, so an outage of Postgres restarts no pod.
# In each probe, exec, tcpSocket or grpc takes the place of httpGet.
startupProbe:
  httpGet: {path: /health, port: status}
  periodSeconds: 2
  timeoutSeconds: 5
  failureThreshold: 150
livenessProbe:
  httpGet: {path: /health, port: status}
  periodSeconds: 10
  timeoutSeconds: 5
  failureThreshold: 6
readinessProbe:
  httpGet: {path: /ready, port: status}
  periodSeconds: 2
  timeoutSeconds: 5
  failureThreshold: 3

# The image has the user 1001. Any other id works too, such as one that the platform assigns.
podSecurityContext:
  runAsNonRoot: true
  seccompProfile: {type: RuntimeDefault}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}

# Troop does not call the API of Kubernetes, so the account has no rights and pods get no token.
serviceAccount:
  create: true
  name: ""
  annotations: {}

# These values have the form that they have in a pod.
env: []
  # From Kubernetes 1.35, this variable gives a pod the zone of its machine.
  # - name: TROOP_ZONE
  #   valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
envFrom: []
extraVolumes: []
extraVolumeMounts: []
initContainers: []
# Sidecars start before the init containers and stop after the node. They need Kubernetes 1.29.
sidecarContainers: []
lifecycle: {}
dnsConfig: {}
# Opens the ports of the pod on its machine, which the restricted pod security standard forbids.
hostNetwork: false
podAnnotations: {}
podLabels: {}
nodeSelector: {}
tolerations: []
affinity: {}
# By default, pods prefer different machines.
topologySpreadConstraints: []
priorityClassName: ""

# Further manifests of the release, such as a NetworkPolicy. They may contain templates.
extraObjects: []

fullnameOverride: ""
