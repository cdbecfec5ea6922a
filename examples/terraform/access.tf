resource "vault_policy" "readonly" {
  namespace = local.namespace
  name      = "db-readonly"
  policy    = <<-END
    path "${vault_mount.postgresql.path}/creds/readonly" { capabilities = ["read"] }
  END
}

resource "vault_policy" "migrate" {
  namespace = local.namespace
  name      = "db-migrate"
  policy    = <<-END
    path "${vault_mount.postgresql.path}/creds/migrate" { capabilities = ["read"] }
  END
}

# The application logs in with AppRole. Its secret ID is not created here, since it would be in Terraform's state.
resource "vault_auth_backend" "approle" {
  namespace = local.namespace
  type      = "approle"
}

resource "vault_approle_auth_backend_role" "app" {
  namespace      = local.namespace
  backend        = vault_auth_backend.approle.path
  role_name      = "app"
  token_policies = [vault_policy.readonly.name]
  token_period   = 3600
}
