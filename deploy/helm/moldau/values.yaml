# No image is published. Build deploy/docker/Dockerfile, and push it where your cluster can pull it.
image:
  repository: moldau
  tag: latest
  pullPolicy: IfNotPresent
imagePullSecrets: []

# The number of nodes. A pod's ordinal is its node.id. Drain a node before you scale it away.
replicas: 3

# How many pods found the controller quorum: 1, 3 or 5. It cannot change after the installation.
# Further pods join as brokers, and have no vote until you run moldau quorum add.
initialVoters: 3

# Set this once you have changed the voters. Then a first pod that has lost its volume joins the
# existing cluster, instead of founding another.
joinOnly: false

# Set this after the installation, to the cluster_id of moldau cluster health -o json. Then no pod
# uses the volume of another cluster, and pods that have lost their volumes found no empty one.
expectedClusterId: ""

# Settings for every node, by Kafka's names. default.replication.factor is 3 unless initialVoters is 1.
config: {}
#  num.partitions: 6
#  console.enable: true  # the web console on port 8080; read docs/use/console.md first

# The protocol, and the name, of the listener for clients: PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL.
# It cannot change in a rolling update. docs/operate/security.md has values for TLS, SCRAM and ACLs.
protocol: PLAINTEXT

# Secrets with certificates or passwords. Each is mounted at /etc/moldau/secrets/NAME, for the
# settings in config to refer to. Keep passwords out of config, which becomes a ConfigMap.
extraSecrets: []

# A Secret whose key cluster.secret holds the output of moldau secret new. If empty, the chart
# generates one and keeps it across upgrades. Tools that only render templates cannot keep it, so
# set this with them.
existingSecret: ""

persistence:
  size: 20Gi
  # Empty selects the cluster's default.
  storageClass: ""

resources:
  requests:
    cpu: 500m
    memory: 1Gi
  limits:
    memory: 2Gi

# How long a restarted pod must be ready before a rolling update moves on. Its replicas catch up in
# this time. With updateStrategy OnDelete, you restart the pods yourself.
minReadySeconds: 30
updateStrategy: RollingUpdate
terminationGracePeriodSeconds: 180

podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  # Gives the pod access to its volume and to the cluster secret.
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault

clusterDomain: cluster.local
logFormat: text
podAnnotations: {}
nodeSelector: {}
tolerations: []
topologySpreadConstraints: []
# If empty, the pods prefer different Kubernetes nodes.
affinity: {}
