# docs/guides/production.md shows how to build the image and create the Secrets.

replicas: 3
# How many pods vote on claims, counted from pod 0. The default is `replicas`, but at most 3. With 0, the chart names no voters.
# Before you lower `replicas` below this number, lower this number: see "Scale down" in the guide.
voters: null
# Allows an upgrade or a reinstall that leaves out the pods that a majority of the voters needs. Claims can then fail for good.
ignoreVoters: false

image:
  # Required: an image built from the repository's Dockerfile.
  repository: ""
  # The default is the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# An existing service account for the pods, such as one with access to a snapshot bucket. The default is the namespace's.
serviceAccountName: ""

tls:
  # Required: a Secret with ca.crt, and POD.crt for each pod. Running nodes load renewed certificates.
  certificatesSecret: ""
  # Required: a Secret with POD.key for each pod. A pod mounts only its own key, which must never change.
  keysSecret: ""

storage:
  # Required: the size of each node's volume, such as 10Gi. To change it later, see "Enlarge the volumes" in the guide.
  size: ""
  # The default is the cluster's default storage class.
  className: ""

api:
  # A Secret with the key `token`. It turns on the management API at 127.0.0.1:9102, for `kubectl port-forward`.
  tokenSecret: ""

releases:
  # The ids that `numax policy keygen` prints. The nodes run what `numax deploy --cluster` signs with these keys,
  # so the image needs no module. This list replaces policy.trusted_keys in `config`.
  trustedKeys: []
  # A Secret with the variables that modules name, as NAME or MODULE.NAME. A changed value reloads the module.
  variablesSecret: ""

# The text of numax.toml. The chart overrides names, voters, addresses, discovery, TLS, storage.path and run.shutdown_timeout.
config: ""

service:
  type: ClusterIP
  port: 80
  # For NodePort and LoadBalancer. Local keeps the clients' addresses, but only machines that run a pod accept connections.
  # With Cluster, all machines accept them, and modules see the machines' addresses instead of the clients'.
  externalTrafficPolicy: Local
  # Such as the settings of a cloud's load balancer.
  annotations: {}

# How many pods may be evicted at once.
maxUnavailable: 1
# The time for each of the three steps of a shutdown.
shutdownTimeoutSeconds: 10
clusterDomain: cluster.local

# numax sizes its caches, guest memory and compiler from the memory limit.
resources:
  requests:
    cpu: 500m
    memory: 2Gi
  limits:
    memory: 2Gi

# These are added to the container and the pod.
env: []
envFrom: []
volumeMounts: []
volumes: []
podAnnotations: {}
nodeSelector: {}
tolerations: []
affinity: {}
