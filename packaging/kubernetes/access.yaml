# Rendered from packaging/helm/leasehold by "make manifests".
apiVersion: v1
kind: ServiceAccount
metadata:
  name: "leasehold"
  namespace: "leasehold"
---
# Lets the nodes ask the API server whether a pod's token is genuine, for logins by auth/kubernetes.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: leasehold-token-review
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: system:auth-delegator
subjects:
  - kind: ServiceAccount
    name: "leasehold"
    namespace: "leasehold"
