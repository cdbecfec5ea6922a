{{- if .Values.networkPolicy.enabled }}
# Clients reach the API; the ports between the nodes are for the nodes alone.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: leasehold
  namespace: {{ quote .Release.Namespace }}
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: leasehold
  policyTypes: [Ingress]
  ingress:
    - ports:
        - port: api
      {{- with .Values.networkPolicy.clients }}
      from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: leasehold
        {{- toYaml . | nindent 8 }}
      {{- end }}
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: leasehold
      ports:
        - port: cluster
        - port: gossip
        - port: gossip-udp
          protocol: UDP
{{- end }}
