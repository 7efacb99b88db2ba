podLabels: { team: ops }
priorityClassName: high
serviceAccount: { create: true, annotations: { role: reader } }
topologySpreadConstraints:
  - { maxSkew: 1, topologyKey: zone, whenUnsatisfiable: DoNotSchedule }
  - { maxSkew: 1, topologyKey: rack, whenUnsatisfiable: ScheduleAnyway, labelSelector: { matchLabels: { team: ops } } }
envFrom: [{ secretRef: { name: environment } }]
extraVolumes: [{ name: ca, configMap: { name: company-ca } }]
extraVolumeMounts: [{ name: ca, mountPath: /etc/company }]
