{{- $monitor := .Values.serviceMonitor }}
{{- if $monitor.enabled }}
{{- $api := .Values.apiCertificate | default dict }}
{{- $job := include "leasehold.globalName" . }}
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
        serverName: {{ include "leasehold.serverName" . | quote }} # Prometheus connects to a pod's address
        {{- if not $api.secretName }}
        ca:
          secret:
            name: {{ quote .Values.existingSecret }}
            key: ca.pem
        {{- else if not $api.publicCA }}
        ca:
          secret:
            name: {{ quote $api.secretName }}
            key: ca.crt
        {{- end }}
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
  {{- /* Every selector gets the job, since Vault and other installations have series of the same names. */}}
  {{- $own := printf "{job=%q}" $job }}
  {{- $rules := .Files.Get "alerts.yml" | replace `{job="leasehold"}` $own }}
  {{- $rules = regexReplaceAll `\b(leasehold|vault)_\w+` $rules (print "${0}" $own) | replace `"}{` `", ` }}
  {{- $prefix := get (.Values.settings.telemetry | default dict) "metrics_prefix" | default "vault" }}
  {{- $rules | replace "vault_" (print $prefix "_") | trim | nindent 2 }}
        - alert: LeaseholdPodMissing # a pod without an address is no target, so it has no "up" that could be 0
          expr: count by (job) (up{{ $own }}) < {{ .Values.replicaCount }} # if all are missing, LeaseholdNotScraped fires
          for: 2m
          labels: {severity: page}
          annotations:
            summary: Pods are missing or cannot start
            description: Without a majority, no lease is renewed or ended. "kubectl -n {{ .Release.Namespace }} get events" shows why.
{{- end }}
{{- end }}
