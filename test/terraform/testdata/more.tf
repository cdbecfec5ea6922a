# The test adds this file to examples/terraform. It has resources whose reads a provider could take for a change.

variable "redis" {
  type = object({ host = string, port = number, username = string, password = string })
}

resource "vault_mount" "values" {
  for_each = { generic = "generic", one = "kv", two = "kv" }

  namespace = local.namespace
  path      = each.key
  type      = each.value
  options   = each.key == "two" ? { version = "2" } : null
}

resource "vault_mount" "cache" {
  namespace = local.namespace
  path      = "cache"
  type      = "database"
}

resource "vault_database_secret_backend_connection" "cache" {
  namespace     = local.namespace
  backend       = vault_mount.cache.path
  name          = "main"
  allowed_roles = ["*"]

  redis {
    host     = var.redis.host
    port     = var.redis.port
    username = var.redis.username
    password = var.redis.password
  }
}

resource "vault_approle_auth_backend_role" "local" {
  namespace        = local.namespace
  backend          = vault_auth_backend.approle.path
  role_name        = "local"
  local_secret_ids = true
}

resource "vault_quota_rate_limit" "sys" {
  name = "sys"
  path = "sys/"
  rate = 100000
}

resource "vault_quota_lease_count" "users" {
  name       = "users"
  path       = "${local.namespace}/${vault_mount.postgresql.path}/creds/*"
  max_leases = 100
}
