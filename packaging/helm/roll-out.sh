#!/usr/bin/env bash
# Replaces the pods of a cluster by evictions, which Kubernetes refuses until all other pods are ready. Ends when all are ready again.
set -euo pipefail
namespace=${1:?usage: roll-out.sh NAMESPACE}

evict() {
  printf '{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "%s"}}' "$1" |
    kubectl create --raw "/api/v1/namespaces/$namespace/pods/$1/eviction" -f -
}

replicas=$(kubectl -n "$namespace" get statefulset/leasehold -o 'jsonpath={.spec.replicas}')
for ((i = 0; i < replicas; i++)); do
  echo "Evicting leasehold-$i as soon as the disruption budget allows it."
  until response=$(evict "leasehold-$i" 2>&1); do
    if [[ $response != *"disruption budget"* ]]; then
      echo "$response" >&2
      exit 1
    fi
    sleep 2
  done
done

# The last pod still counts as ready while it stops.
kubectl -n "$namespace" wait --for=delete --timeout=5m "pod/leasehold-$((replicas - 1))"
kubectl -n "$namespace" wait "--for=jsonpath={.status.readyReplicas}=$replicas" --timeout=30m statefulset/leasehold
