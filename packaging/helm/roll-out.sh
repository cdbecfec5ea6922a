#!/usr/bin/env bash
# Replaces the pods of a cluster by evictions, which Kubernetes refuses until all other pods are ready. Ends when all are ready again.
set -euo pipefail
namespace=${1:?usage: roll-out.sh NAMESPACE}

get() {
  for _ in 1 2 3 4 5; do
    kubectl -n "$namespace" get "$1" -o "jsonpath=$2" "${@:3}" && return
    sleep 2
  done
  return 1
}

# Sets uid and started, which are empty for a missing pod.
look_at() {
  state=$(get "pod/$1" '{.metadata.uid} {.status.containerStatuses[?(@.name=="leasehold")].started}' --ignore-not-found)
  read -r uid started <<<"$state"
}

evict() {
  printf '{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "%s"}}' "$1" |
    kubectl create --raw "/api/v1/namespaces/$namespace/pods/$1/eviction" -f -
}

# Nothing else is replaced until the new node has started: if the template is broken, even an old pod that is restarting is worth keeping.
await_successor() {
  local pod=$1 previous=$2
  echo "Waiting for the new $pod to start."
  until [[ $uid != "$previous" && $started == true ]]; do
    sleep 2
    look_at "$pod"
  done
  if ((${#old[@]} > 1)); then
    sleep 30 # nodes of earlier releases find it only once DNS caches have expired
  fi
}

replicas=$(get statefulset/leasehold '{.spec.replicas}')
budget=$(get poddisruptionbudget/leasehold '{.spec.maxUnavailable}' --ignore-not-found)
if [[ $budget != 1 ]]; then # without one, every eviction succeeds, and with 0, none
  echo "The disruption budget leasehold must exist, with maxUnavailable 1. Finish any scaling, and apply your values again." >&2
  exit 1
fi

old=() unstarted=() errors=0
for ((i = 0; i < replicas; i++)); do
  look_at "leasehold-$i"
  [[ -z $uid ]] || old[i]=$uid
  unstarted[i]=0
done

echo "Evicting each pod as soon as the disruption budget allows it."
while ((${#old[@]})); do
  for i in "${!old[@]}"; do # all in each round, since the budget may allow only the one that is not ready
    pod=leasehold-$i
    look_at "$pod"
    [[ $started != true ]] || unstarted[i]=0
    if [[ $uid != "${old[i]}" ]]; then
      unset "old[$i]"
    elif response=$(evict "$pod" 2>&1); then
      errors=0
      await_successor "$pod" "$uid"
      unset "old[$i]"
    elif [[ $response != *"disruption budget"* ]]; then
      echo "$response" >&2
      if [[ $response == *Forbidden* ]] || ((++errors > 15)); then
        exit 1
      fi
    elif ((++unstarted[i] > 5)); then
      # A node that has not started has no vote to lose, and the budget never lets two such go. One look is not enough: a voter
      # appears so for seconds after its kubelet restarts.
      kubectl -n "$namespace" delete "pod/$pod" --ignore-not-found
      await_successor "$pod" "$uid"
      unset "old[$i]"
    fi
  done
  sleep 2
done
kubectl -n "$namespace" wait "--for=jsonpath={.status.readyReplicas}=$replicas" --timeout=30m statefulset/leasehold
