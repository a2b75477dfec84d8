# docs/kubernetes.md explains these values. values.schema.json refuses all other keys.

image:
  # Build the image from the Dockerfile, and push it to a registry of yours.
  repository: troop
  # The default is the appVersion of the chart.
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# More than one pod needs a Postgres server: settings.postgres.host or secrets.postgresUrl.
replicaCount: 3

# The settings of docs/configuration.md, nested as in troop.yml. A change replaces the pods one by one.
settings:
  # Each worker uses up to one core. Raise resources.requests with this number.
  workers: 2
  proxy:
    access_log: /dev/stdout
    # A stopping pod accepts requests for this time, because load balancers learn of the stop a little later.
    drain_delay: 5s
  cluster:
    # A pod that was killed never returns under its name, and writes name it as lagging for this many seconds.
    ttl_on_failure: 60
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

# The kong.yml that describes the gateway, from at most one source. Pods follow a change without a restart.
declarative:
  # For example: --set-file declarative.text=kong.yml
  text: ""
  # The name of a ConfigMap or a Secret with the key kong.yml.
  existingConfigMap: ""
  existingSecret: ""

# The name of a Secret of the type kubernetes.io/tls, with the default certificate of the proxy.
tlsSecret: ""

# The family of the pods' first address: IPv4 or IPv6.
ipFamily: IPv4

# Both ports of the proxy expect the PROXY protocol. List the load balancer in settings.trusted_ips.
proxyProtocol: false

service:
  type: LoadBalancer
  annotations: {}
  httpPort: 80
  httpsPort: 443
  # Local keeps the address of the client.
  externalTrafficPolicy: ""
  loadBalancerClass: ""
  loadBalancerSourceRanges: []

# Needs the Prometheus Operator.
serviceMonitor:
  enabled: false
  interval: 30s
  labels: {}

autoscaling:
  enabled: false
  minReplicas: 3
  # Each pod opens up to 11 connections, and Postgres allows 100 by default. An update adds one pod.
  maxReplicas: 6
  targetCPUUtilizationPercentage: 70

podDisruptionBudget:
  enabled: true
  maxUnavailable: 1

updateStrategy:
  type: RollingUpdate
  rollingUpdate: {maxSurge: 1, maxUnavailable: 0}

# A pod is killed after this time, which must cover proxy.drain_delay and the longest request.
terminationGracePeriodSeconds: 75

resources:
  requests: {cpu: "1", memory: 384Mi}

# /health also answers while a node waits for Postgres, so an outage of Postgres restarts no pod.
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
envFrom: []
extraVolumes: []
extraVolumeMounts: []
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
