# A job that leases a database user, works with it, and ends it, also when it fails or is cancelled: docs/use/ci.md.
name: migrate
on:
  push:
    branches: [main]
permissions:
  contents: read
  id-token: write # for the token that says which workflow this is
env:
  VAULT_ADDR: https://leasehold.example.com:8200
defaults:
  run:
    shell: bash
jobs:
  migrate:
    runs-on: ubuntu-latest
    timeout-minutes: 30 # less than the token_ttl of the role
    steps:
      - uses: actions/checkout@v4
      - name: Lease a database user
        run: |
          proof=$(curl -sSf -H "Authorization: bearer $ACTIONS_ID_TOKEN_REQUEST_TOKEN" "$ACTIONS_ID_TOKEN_REQUEST_URL" | jq -r .value)
          token=$(jq -n --arg jwt "$proof" '{role: "deploy", jwt: $jwt}' |
            curl -sSf --retry 5 --retry-connrefused -d @- "$VAULT_ADDR/v1/auth/github/login" | jq -r .auth.client_token)
          echo "::add-mask::$token"
          echo "VAULT_TOKEN=$token" >> "$GITHUB_ENV"
          lease=$(curl -sSf --retry 5 --retry-connrefused -H "X-Vault-Token: $token" "$VAULT_ADDR/v1/database/creds/deploy")
          echo "::add-mask::$(jq -r .data.password <<< "$lease")"
          jq -r '"PGUSER=\(.data.username)\nPGPASSWORD=\(.data.password)"' <<< "$lease" >> "$GITHUB_ENV"
      - name: Migrate
        run: ./migrate.sh
      - name: End the token and the database user
        if: always()
        run: |
          [[ -z "${VAULT_TOKEN:-}" ]] ||
            curl -sSf --retry 5 --retry-connrefused -X POST -H "X-Vault-Token: $VAULT_TOKEN" "$VAULT_ADDR/v1/auth/token/revoke-self"
