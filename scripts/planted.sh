#!/usr/bin/env bash
# Measures what TestWorld finds: runs up to 200 seeds against each bug of test/sim/testdata/planted.patch. It uses the commit for which
# the patch was written, since a simulation that was changed with knowledge of the bugs would prove nothing. It needs the git history.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
export CGO_ENABLED=0 GOFLAGS="-trimpath -vet=off -ldflags=-w -buildvcs=false" # as in scripts/test.sh
commit=50010691

dir=$(mktemp -d)
trap 'rm -r "$dir"' EXIT
git archive "$commit" | tar -x -C "$dir"
git -C "$dir" apply <test/sim/testdata/planted.patch
cd "$dir/test/sim"
go test -c -o sim.test

# passes SEED BUGS
passes() {
  LEASEHOLD_SIM_SEED=$1 LEASEHOLD_PLANTED_BUGS=$2 LEASEHOLD_SIM_REDUCE=0 ./sim.test -test.run='^TestWorld$' >output
}

# To save time, a seed first runs with all bugs that are left. One counts as found if it alone makes that seed fail.
left=({1..12})
for seed in {1..200}; do
  if passes "$seed" "${left[*]}"; then
    continue
  fi
  passes "$seed" "" || { echo "seed $seed fails without a bug:" && cat output && continue; }
  for i in "${!left[@]}"; do
    if ! passes "$seed" "${left[i]}"; then
      echo "bug ${left[i]}: found by seed $seed"
      sed -n 's/^invariant/  &/p' output
      unset "left[i]"
    fi
  done
done
echo "not found: ${left[*]}"
