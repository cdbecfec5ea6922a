{{- if .Values.certManager.enabled }}
{{- if not .Values.certManager.issuerRef }}
# Signs with the CA that nodes and clients already trust. One that cert-manager makes would change its key when it is renewed.
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: leasehold
  namespace: {{ quote .Release.Namespace }}
spec:
  ca:
    secretName: leasehold-ca
{{- end }}
{{- range until (int .Values.replicaCount) }}
{{- $pod := printf "leasehold-%d" . }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $pod }}
  namespace: {{ quote $.Release.Namespace }}
spec:
  secretName: {{ $pod }}-tls
  issuerRef:
    {{- $.Values.certManager.issuerRef | default (dict "name" "leasehold") | toYaml | nindent 4 }}
  privateKey:
    algorithm: ECDSA
    rotationPolicy: Always
  usages: [digital signature, server auth, client auth]
  ipAddresses: [127.0.0.1]
  dnsNames:
    - {{ $pod }}.{{ $.Values.settings.cluster_name | default "leasehold" }}.leasehold # identifies the node to the others
    {{- range list (print $pod ".leasehold-nodes") "leasehold" }}
    - {{ . }}.{{ $.Release.Namespace }}.svc
    - {{ . }}.{{ $.Release.Namespace }}.svc.cluster.local
    {{- end }}
    - localhost
    {{- range $.Values.certManager.dnsNames }}
    - {{ quote . }}
    {{- end }}
{{- end }}
{{- end }}
