# An operator's values for the latest release's chart: a cluster with every option in use.
# Each word that starts with "my-" must appear in the manifests.
image: { repository: my-repository, tag: my-tag, pullPolicy: Always, pullSecrets: [my-pull-secret] }
data:
  replicas: 3
  storage: 20Gi
  storageClass: my-storage-class
  resources: { requests: { cpu: 1 }, limits: { memory: 2Gi }, claims: [{ name: my-data-claim }] }
edge:
  replicas: 2
  resources: { requests: { cpu: 2 }, limits: { memory: 3Gi }, claims: [{ name: my-edge-claim }] }
keys: { existingSecret: my-keys }
config: |
  cookie: "my-cookie"
  runs { open: 10 }
natsConfig: |
  server_tags: ["my-server-tag"]
clusterConfig: |
  authorization { user: "my-route-user", password: "my-route-password" }
trustedProxies: [10.0.0.0/8]
secretMounts: [my-mount]
env:
  - { name: PLAIN, value: my-value }
  - { name: SECRET, valueFrom: { secretKeyRef: { name: my-env-secret, key: url } } }
log: { format: text, level: debug }
tls: { secretName: my-certificate }
shutdown: { drainSeconds: 600, closeSpreadSeconds: 300 }
service: { type: LoadBalancer, port: 443, annotations: { note: my-service-note } }
ingress:
  enabled: true
  className: my-ingress-class
  host: my-host.example.com
  tlsSecretName: my-ingress-certificate
  timeoutSeconds: 60
  annotations: { note: my-ingress-note }
networkPolicy:
  enabled: true
  adminFrom: [{ podSelector: { matchLabels: { app: my-admin } } }]
  natsFrom: [{ podSelector: { matchLabels: { app: my-worker } } }, { ipBlock: { cidr: 10.1.0.0/16 } }]
  metricsFrom: [{ namespaceSelector: { matchLabels: { team: my-monitoring } } }]
podDisruptionBudget: { enabled: true }
serviceMonitor: { enabled: true, interval: 15s, labels: { release: my-monitor-label } }
prometheusRule: { enabled: true, selector: 'job="my-job"', labels: { release: my-rule-label } }
grafanaDashboard: { enabled: true, labels: { folder: my-dashboard-label } }
podSecurityContext: { runAsUser: 1000, runAsGroup: 1000, fsGroup: 1000, seLinuxOptions: { type: my-context } }
podAnnotations: { note: my-pod-note }
nodeSelector: { pool: my-pool }
tolerations: [{ key: my-taint, operator: Exists }]
affinity:
  nodeAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      nodeSelectorTerms: [{ matchExpressions: [{ key: my-zone, operator: Exists }] }]
extraVolumes: [{ name: my-volume, configMap: { name: my-config-map } }]
extraVolumeMounts: [{ name: my-volume, mountPath: /etc/my-mount-path }]
envFrom: [{ secretRef: { name: my-environment } }]
serviceAccount: { create: true, name: my-account, annotations: { note: my-account-note }, automount: true }
podLabels: { team: my-pod-label }
priorityClassName: my-priority
topologySpreadConstraints: [{ maxSkew: 1, topologyKey: my-topology, whenUnsatisfiable: DoNotSchedule }]
