#!/usr/bin/env bash
# Replaces the pods of a cluster by evictions, which Kubernetes refuses until all other pods are ready. Ends when all are ready again.
set -euo pipefail
namespace=${1:?usage: roll-out.sh NAMESPACE}

evict() {
  printf '{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "%s"}}' "$1" |
    kubectl create --raw "/api/v1/namespaces/$namespace/pods/$1/eviction" -f -
}

replicas=$(kubectl -n "$namespace" get statefulset/leasehold -o 'jsonpath={.spec.replicas}')

# A node that has not started has no vote to lose. If two cannot start, the budget would refuse to evict them forever.
running=""
for ((i = 0; i < replicas; i++)); do
  pod=leasehold-$i
  started=$(kubectl -n "$namespace" get "pod/$pod" -o 'jsonpath={.status.containerStatuses[?(@.name=="leasehold")].started}')
  if [[ $started == true ]]; then
    running+=" $pod"
  else
    kubectl -n "$namespace" delete "pod/$pod"
  fi
done

for pod in $running; do
  echo "Evicting $pod as soon as the disruption budget allows it."
  until response=$(evict "$pod" 2>&1); do
    if [[ $response != *"disruption budget"* ]]; then
      echo "$response" >&2
      exit 1
    fi
    sleep 2
  done
  kubectl -n "$namespace" wait --for=delete --timeout=5m "pod/$pod" # the set counts it as ready while it stops
done
kubectl -n "$namespace" wait "--for=jsonpath={.status.readyReplicas}=$replicas" --timeout=30m statefulset/leasehold
