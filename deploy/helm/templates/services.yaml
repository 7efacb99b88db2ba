apiVersion: v1
kind: Service
metadata:
  {{- include "statuswire.metadata" (list . "") | nindent 2 }}
  annotations: {{ toJson .Values.service.annotations }}
spec:
  type: {{ .Values.service.type }}
  {{- if ne .Values.service.type "ClusterIP" }}
  # Preserves client addresses, on which the limits depend.
  externalTrafficPolicy: Local
  {{- end }}
  selector:
    {{- include "statuswire.selector" . | nindent 4 }}
  ports:
    - { name: http, port: {{ .Values.service.port }}, targetPort: http }
---
apiVersion: v1
kind: Service
metadata:
  {{- include "statuswire.metadata" (list . "-internal") | nindent 2 }}
    app.kubernetes.io/component: internal
spec:
  selector:
    {{- include "statuswire.selector" . | nindent 4 }}
  ports:
    - { name: admin, port: 8081, targetPort: admin }
    - { name: nats, port: 4222, targetPort: nats }
    - { name: metrics, port: 9464, targetPort: metrics }
---
apiVersion: v1
kind: Service
metadata:
  {{- include "statuswire.metadata" (list . "-headless") | nindent 2 }}
spec:
  clusterIP: None
  # Nodes must find each other before they can become ready.
  publishNotReadyAddresses: true
  selector:
    {{- include "statuswire.selector" . | nindent 4 }}
    app.kubernetes.io/component: data
  ports:
    - { name: cluster, port: 6222, targetPort: cluster }
