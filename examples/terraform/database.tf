resource "vault_mount" "postgresql" {
  namespace                 = local.namespace
  path                      = "postgresql"
  type                      = "database"
  default_lease_ttl_seconds = 3600
}

locals {
  connection_url = "postgresql://{{username}}:{{password}}@${var.database}"
}

resource "vault_database_secret_backend_connection" "main" {
  namespace     = local.namespace
  backend       = vault_mount.postgresql.path
  name          = "main"
  allowed_roles = ["readonly", "migrate"]

  postgresql {
    connection_url          = local.connection_url
    username                = var.database_account
    password                = var.database_password
    password_authentication = "scram-sha-256"
    tls_ca                  = var.database_ca
  }
}

# The provider does not know client_url, so this adds it to the connection. It repeats connection_url, so that clients are not sent to a
# new address as long as Leasehold refuses that.
resource "vault_generic_endpoint" "client_url" {
  namespace            = local.namespace
  path                 = vault_database_secret_backend_connection.main.id
  ignore_absent_fields = true
  disable_delete       = true # or removing this resource would delete the connection

  data_json = jsonencode({
    connection_url = local.connection_url
    client_url     = "postgresql://${coalesce(var.database_for_clients, var.database)}"
  })
}

locals {
  create_user = "CREATE ROLE \"{{name}}\" LOGIN PASSWORD '{{password}}' VALID UNTIL '{{expiration}}'"
}

resource "vault_database_secret_backend_role" "readonly" {
  namespace           = local.namespace
  backend             = vault_mount.postgresql.path
  name                = "readonly"
  db_name             = vault_database_secret_backend_connection.main.name
  creation_statements = ["${local.create_user} IN ROLE app_reader"]
  default_ttl         = 3600
  max_ttl             = 86400
}

# Nor does it know max_holders and reassign_owned_to, so this writes the whole role. Times are in seconds, as a read returns them.
resource "vault_generic_endpoint" "migrate" {
  namespace            = local.namespace
  path                 = "${vault_mount.postgresql.path}/roles/migrate"
  ignore_absent_fields = true

  data_json = jsonencode({
    db_name             = vault_database_secret_backend_connection.main.name
    creation_statements = ["${local.create_user} IN ROLE app_owner", "ALTER ROLE \"{{name}}\" SET ROLE app_owner"]
    default_ttl         = 900
    max_ttl             = 7200
    max_holders         = 1
    reassign_owned_to   = "app_owner"
  })
}
