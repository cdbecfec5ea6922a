# Rendered from packaging/helm/leasehold by "make manifests".
# A ready pod is evicted only while all others are ready.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: leasehold
  namespace: "leasehold"
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: leasehold
