# A team's set-up: docs/operate/terraform.md explains it. The provider reads VAULT_ADDR and VAULT_TOKEN.

terraform {
  required_providers {
    vault = {
      source  = "hashicorp/vault"
      version = "~> 5.10"
    }
  }
}

# Before you give a connection a rotation_period, or add a static role, uncomment this. The provider otherwise leaves out, in silence, the
# fields that it sends only to Vault Enterprise.
#
# provider "vault" {
#   vault_version_override = "1.19.0+ent"
# }

resource "vault_namespace" "team" {
  path = var.team
}

locals {
  namespace = vault_namespace.team.path
}

# Quotas belong to the root namespace, so that a team cannot raise its own.
resource "vault_quota_lease_count" "team" {
  name        = var.team
  path        = "${local.namespace}/"
  max_leases  = var.max_leases
  inheritable = true # or the team could leave its quota by creating a child namespace
}

resource "vault_generic_endpoint" "storage" {
  path                 = "sys/quotas/storage/${local.namespace}"
  ignore_absent_fields = true

  data_json = jsonencode({
    max_bytes = var.max_bytes
  })
}
