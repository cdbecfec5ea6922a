# A job that leases a database user, works with it, and ends it, also when it fails or is cancelled: docs/use/ci.md.
migrate:
  image: postgres:17-alpine # has psql; any image will do that has curl and jq, or can install them
  timeout: 30 minutes # less than the token_ttl of the role
  variables:
    VAULT_ADDR: https://leasehold.example.com:8200
  id_tokens:
    LEASEHOLD_PROOF:
      aud: https://leasehold.example.com:8200
  before_script:
    - command -v curl && command -v jq || apk add --no-cache curl jq
    - |
      token=$(jq -n --arg jwt "$LEASEHOLD_PROOF" '{role: "deploy", jwt: $jwt}' |
        curl -sSf --retry 5 --retry-connrefused -d @- "$VAULT_ADDR/v1/auth/gitlab/login" | jq -r .auth.client_token)
      (umask 077; echo "$token" > .leasehold-token) # for after_script, which is another shell
      lease=$(curl -sSf --retry 5 --retry-connrefused -H "X-Vault-Token: $token" "$VAULT_ADDR/v1/database/creds/deploy")
      PGUSER=$(printf %s "$lease" | jq -r .data.username)
      PGPASSWORD=$(printf %s "$lease" | jq -r .data.password)
      export PGUSER PGPASSWORD
  script:
    - ./migrate.sh
  after_script:
    - |
      [ ! -s .leasehold-token ] ||
        curl -sSf --retry 5 --retry-connrefused -X POST -H "X-Vault-Token: $(cat .leasehold-token)" "$VAULT_ADDR/v1/auth/token/revoke-self"
      rm -f .leasehold-token
