#!/usr/bin/env bash
# Replaces the pods of a cluster by evictions, which Kubernetes refuses until all other pods are ready. Ends when all are ready again.
# While it waits, it says every minute what the pods lack. If nothing moves, it fails, and leaves the remaining pods as they are.
set -euo pipefail
namespace=${1:?usage: roll-out.sh NAMESPACE}

stall_limit=480  # seconds without progress: enough to add a machine, and to move a volume to it
start_limit=1860 # seconds for a node that runs, but is still loading: a little more than its startup probe allows

container='.status.containerStatuses[?(@.name=="leasehold")]'

get() {
  for _ in 1 2 3 4 5; do
    kubectl -n "$namespace" get "$1" -o "jsonpath=$2" "${@:3}" && return
    sleep 2
  done
  return 1
}

# Prints nothing for a missing pod.
get_pod() { get "pod/$1" "$2" --ignore-not-found; }

condition() { get_pod "$1" "{.status.conditions[?(@.type==\"$2\")].$3}"; }

# Sets uid and started, which are empty for a missing pod.
look_at() {
  state=$(get_pod "$1" "{.metadata.uid} {$container.started}")
  read -r uid started <<<"$state"
}

is_running() { [[ $(get_pod "$1" "{$container.state.running.startedAt}") == *Z ]]; }

# Succeeds for a pod that has not been ready since it was created. One whose container was restarted may have been.
was_never_ready() {
  local restarts ready changed running
  restarts=$(get_pod "$1" "{$container.restartCount}") || return
  ready=$(condition "$1" Ready status) || return
  changed=$(condition "$1" Ready lastTransitionTime) || return
  running=$(get_pod "$1" "{$container.state.running.startedAt}") || return

  [[ ${restarts:-0} == 0 && $ready != True ]] && [[ -z $running || ! $changed > $running ]]
}

# Succeeds if most pods have no machine, so that there can be no majority, and the others were never ready.
cannot_form() {
  local i unscheduled=0
  for ((i = 0; i < replicas; i++)); do
    if [[ $(condition "leasehold-$i" PodScheduled status) == False ]]; then
      unscheduled=$((unscheduled + 1))
    elif ! was_never_ready "leasehold-$i"; then
      return 1
    fi
  done
  ((unscheduled > replicas / 2))
}

evict() {
  printf '{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "%s"}}' "$1" |
    kubectl create --raw "/api/v1/namespaces/$namespace/pods/$1/eviction" -f -
}

# By default, kubectl would wait without end for a pod whose machine is gone.
delete() { kubectl -n "$namespace" delete "pod/$1" --ignore-not-found --wait=false; }

# Prints what Kubernetes says of each pod's state.
explain() {
  local i state
  local fields='{.status.phase} {.status.conditions[?(@.type=="PodScheduled")].message}{.status.conditions[?(@.type=="Ready")].message}'
  fields+=" {$container.state.waiting['reason','message']}"
  for ((i = 0; i < replicas; i++)); do
    state=$(get_pod "leasehold-$i" "$fields") || state="unknown"
    echo "  leasehold-$i: ${state:-missing}"
  done
}

give_up() {
  explain
  echo "\"kubectl -n $namespace describe pods\" and the pods' logs say more. See \"If pods do not get ready\" in docs/operate/kubernetes.md."
  echo "Gave up waiting for $1. Correct the cause, and run this again. A cluster that has never served can be installed again instead."
  exit 1
} >&2

# pause LIMIT WHAT: waits a moment, and longer after the first minute. Gives up after LIMIT seconds without progress.
pause() {
  ((waited < $1)) || give_up "$2"

  local seconds=$((waited < 60 ? 2 : 20))
  sleep "$seconds"
  waited=$((waited + seconds))

  if ((waited % 60 == 0)); then
    echo "Still waiting for $2:"
    explain
  fi
}

# Nothing else is replaced until the new node has started: if the template is broken, even an old pod that is restarting is worth keeping.
await_successor() {
  local pod=$1 previous=$2 limit=$stall_limit
  echo "Waiting for the new $pod to start."
  waited=0
  until [[ $uid != "$previous" && $started == true ]]; do
    if ((waited >= limit)) && [[ $uid != "$previous" ]] && is_running "$pod"; then
      limit=$start_limit
    fi
    pause "$limit" "the new $pod to start"
    look_at "$pod"
  done

  waited=0
}

replace_in_turn() {
  local i pod response unstarted=() errors=0
  old=() waited=0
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
        waited=0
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
        delete "$pod"
        await_successor "$pod" "$uid"
        unset "old[$i]"
      fi
    done
    pause "$stall_limit" "the disruption budget, which allows an eviction only while all other pods are ready"
  done
}

await_ready() {
  local seconds
  echo "Waiting for all pods to be ready."
  for ((seconds = 0; seconds < stall_limit; seconds += 60)); do
    ((seconds == 0)) || explain
    kubectl -n "$namespace" wait "--for=jsonpath={.status.readyReplicas}=$replicas" --timeout=60s statefulset/leasehold && return
  done
  give_up "all pods to be ready"
}

replicas=$(get statefulset/leasehold '{.spec.replicas}')
budget=$(get poddisruptionbudget/leasehold '{.spec.maxUnavailable}' --ignore-not-found)
if [[ $budget != 1 ]]; then # without one, every eviction succeeds, and with 0, none
  echo "The disruption budget leasehold must exist, with maxUnavailable 1. Finish any scaling, and apply your values again." >&2
  exit 1
fi

if cannot_form; then
  # In turn, this would never end: the budget keeps an old pod that runs, and its anti-affinity keeps the new ones off its machine.
  echo "Most pods have no machine, and no other has been ready since it was created. Replacing all at once; their volumes stay."
  for ((i = 0; i < replicas; i++)); do
    delete "leasehold-$i"
  done
else
  replace_in_turn
fi
await_ready
