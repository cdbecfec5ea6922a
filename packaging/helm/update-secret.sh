#!/usr/bin/env bash
# Replaces the pods' secret with the files of a directory. It refuses those of another cluster, which would destroy the seal key.
set -euo pipefail
usage="usage: update-secret.sh NAMESPACE DIRECTORY [SECRET]"
namespace=${1:?$usage} dir=${2:?$usage} secret=${3:-leasehold-keys}

# No procedure changes all of these at once.
for file in seal.key gossip.key leasehold-0-key.pem; do
  stored=$(kubectl -n "$namespace" get "secret/$secret" -o "jsonpath={.data.${file%.*}\\.${file#*.}}")
  if [[ -s $dir/$file && $stored == "$(base64 <"$dir/$file" | tr -d '\n')" ]]; then
    kubectl -n "$namespace" create secret generic "$secret" "--from-file=$dir" --dry-run=client -o yaml | kubectl replace -f -
    exit
  fi
done
echo "$dir has no key in common with the secret $secret, so it seems to be another cluster's. Nothing was changed." >&2
exit 1
