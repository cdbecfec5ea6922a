{{- $monitor := .Values.serviceMonitor }}
{{- if $monitor.enabled }}
{{- $job := include "leasehold.globalName" . }}
{{- $open := dig "listener" "telemetry" "unauthenticated_metrics_access" false .Values.settings | toString | eq "true" }}
{{- if not (or $open $monitor.tokenSecret) }}
  {{- fail "Prometheus would be refused: set settings.listener.telemetry.unauthenticated_metrics_access=true, or serviceMonitor.tokenSecret" }}
{{- end }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: leasehold
  namespace: {{ quote .Release.Namespace }}
  labels:
    {{- toYaml $monitor.labels | nindent 4 }}
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: leasehold
      app.kubernetes.io/component: nodes
  endpoints:
    - port: api
      scheme: https
      path: /v1/sys/metrics
      params:
        format: [prometheus]
      interval: {{ $monitor.interval }}
      tlsConfig:
        serverName: leasehold.{{ .Release.Namespace }}.svc # Prometheus connects to a pod's address
        ca:
          secret:
            name: {{ quote .Values.existingSecret }}
            key: ca.pem
      {{- with $monitor.tokenSecret }}
      authorization:
        credentials:
          name: {{ quote . }}
          key: token
      {{- end }}
      relabelings:
        - action: replace
          targetLabel: job
          replacement: {{ $job }}
        - action: replace
          targetLabel: instance # the address would change with each pod
          sourceLabels: [__meta_kubernetes_pod_name]
{{- if $monitor.alerts }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: leasehold
  namespace: {{ quote .Release.Namespace }}
  labels:
    {{- toYaml $monitor.labels | nindent 4 }}
spec:
  {{- .Files.Get "alerts.yml" | replace `job="leasehold"` (printf "job=%q" $job) | nindent 2 }}
{{- end }}
{{- end }}
