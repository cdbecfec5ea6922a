# People log in with single sign-on. Without an identity provider, delete this file.

variable "issuer" {
  description = "The address of the OpenID Connect provider, such as https://id.example.com/realms/acme."
  type        = string
}

variable "client_id" {
  description = "Leasehold's client at that provider."
  type        = string
  default     = "leasehold"
}

variable "client_secret" {
  description = "The secret of that client."
  type        = string
  sensitive   = true
}

variable "leasehold_url" {
  description = "The address of Leasehold in people's browsers, such as https://leasehold.example.com:8200."
  type        = string
}

resource "vault_jwt_auth_backend" "oidc" {
  namespace          = local.namespace
  path               = "oidc"
  type               = "oidc"
  oidc_discovery_url = var.issuer
  oidc_client_id     = var.client_id
  oidc_client_secret = var.client_secret
  default_role       = "staff"
}

locals {
  group_policies = {
    (var.team)        = [vault_policy.readonly.name]
    "${var.team}-dba" = [vault_policy.readonly.name, vault_policy.migrate.name]
  }
}

# One write creates the role with its groups, since a role without them admits everybody at the provider. A plan compares only the
# fields that are listed here, so the empty ones are listed too.
resource "vault_generic_endpoint" "staff" {
  namespace            = local.namespace
  path                 = "auth/${vault_jwt_auth_backend.oidc.path}/role/staff"
  ignore_absent_fields = true

  data_json = jsonencode({
    role_type             = "oidc"
    user_claim            = "preferred_username" # not email, which people may be able to change
    oidc_scopes           = ["email", "profile", "groups"]
    allowed_redirect_uris = ["http://localhost:8250/oidc/callback", "${var.leasehold_url}/ui/vault/auth/oidc/oidc/callback"]
    token_policies        = []
    token_ttl             = 28800
    token_max_ttl         = 28800

    # bound_claims keeps others out even if group_policies is lost or misspelt.
    groups_claim   = "groups"
    group_policies = local.group_policies
    bound_claims   = { groups = keys(local.group_policies) }
  })
}
