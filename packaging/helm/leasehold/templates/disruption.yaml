{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace "leasehold" | dig "spec" "replicas" 0 }}
{{- $replacesPods := or (int .Values.podDisruptionBudget.maxUnavailable) (ne .Values.updateStrategy.type "OnDelete") }}
{{- if and (lt (int .Values.replicaCount) (int $running)) $replacesPods }}
  {{- fail "a deleted pod stays a voter, so one eviction could stop the cluster: set podDisruptionBudget.maxUnavailable=0 and updateStrategy.type=OnDelete until you have run remove-peer; see \"Scale\" in docs/operate/kubernetes.md" }}
{{- end }}
# A ready pod is evicted only while all others are ready.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: leasehold
  namespace: {{ quote .Release.Namespace }}
spec:
  maxUnavailable: {{ .Values.podDisruptionBudget.maxUnavailable }}
  selector:
    matchLabels:
      app.kubernetes.io/name: leasehold
