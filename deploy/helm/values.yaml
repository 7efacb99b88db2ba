image:
  # No image is published: push the one from `make dist` to your own registry.
  repository: statuswire
  tag: "" # or a digest; default: the chart's appVersion
  pullPolicy: IfNotPresent
  pullSecrets: [] # Secret names

data:
  # 1 or 3. It cannot be changed on existing data.
  replicas: 1
  storage: 10Gi
  storageClass: ""
  # A busy node uses most of its limit. If you lower only the memory limit, the request follows it.
  resources:
    requests: { cpu: 250m, memory: 1Gi }
    limits: { memory: 1Gi }

# Edge nodes serve clients and store nothing. They need three data nodes.
edge:
  replicas: 0
  resources:
    requests: { cpu: 250m, memory: 256Mi }
    limits: { memory: 1Gi }

keys:
  # A Secret from `statuswire init --kubernetes-secret NAME`. Set it if you use `helm template`
  # or Argo CD: they cannot look up generated keys, and would replace them on every render.
  existingSecret: ""

# Text for statuswire.conf. The chart sets the listeners, tls and shutdown itself.
config: ""
# Text for nats.conf. The chart sets server_name and the listeners; see also clusterConfig.
natsConfig: ""
# Text for the cluster block of nats.conf, such as a tls block.
clusterConfig: ""
# Addresses or networks of the ingress controller's pods.
trustedProxies: []
# Secrets to mount at /etc/statuswire/secrets/NAME.
secretMounts: []
# Other volumes, in the format of a pod's volumes and a container's volumeMounts.
extraVolumes: []
extraVolumeMounts: []
# Environment variables, in the format of a container's env, such as the OTEL_* ones for tracing.
env: []
envFrom: []
log: { format: json, level: info }

tls:
  # A kubernetes.io/tls Secret, to serve HTTPS from the pods.
  secretName: ""

# The termination grace period is derived from these.
shutdown: { drainSeconds: 10, closeSpreadSeconds: 2 }

# The Service for clients. The admin API, NATS and metrics have a separate, internal one.
service:
  type: ClusterIP
  port: 8080
  annotations: {}

ingress:
  enabled: false
  className: ""
  host: statuswire.example.com
  tlsSecretName: ""
  timeoutSeconds: 3600 # for WebSockets, SSE and streamed requests
  annotations: {}

# Each list holds NetworkPolicy peers. An empty list admits nobody.
networkPolicy:
  enabled: true
  adminFrom: [{ podSelector: {} }]
  natsFrom: [{ podSelector: {} }]
  metricsFrom: [{ namespaceSelector: {} }]

podDisruptionBudget:
  enabled: true

serviceMonitor:
  enabled: false
  interval: 30s
  labels: {}

# The alerts of monitoring/alerts.yaml, for the Prometheus operator.
prometheusRule:
  enabled: false
  labels: {}
  # PromQL label matchers for this release's metrics. Default: those that the ServiceMonitor collects.
  selector: ""

# monitoring/dashboard.json as a ConfigMap, for Grafana's sidecar.
grafanaDashboard:
  enabled: false
  labels: { grafana_dashboard: "1" }

serviceAccount:
  create: false
  name: "" # default: the release's name with create, otherwise the namespace's default account
  annotations: {}
  automount: false # Statuswire does not use the Kubernetes API

# Set these to null where the platform assigns them, as OpenShift does.
podSecurityContext: { runAsUser: 65532, runAsGroup: 65532, fsGroup: 65532 }
podAnnotations: {}
podLabels: {}
priorityClassName: ""
nodeSelector: {}
tolerations: []
affinity: {} # default: prefer a different host for each pod
# Without a labelSelector, a constraint spreads the data pods and the edge pods separately.
topologySpreadConstraints: []
