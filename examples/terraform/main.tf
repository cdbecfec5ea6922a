# A team's set-up: docs/operate/terraform.md explains it. The provider reads VAULT_ADDR and VAULT_TOKEN.

terraform {
  required_providers {
    vault = {
      source  = "hashicorp/vault"
      version = "~> 5.10"
    }
  }
}

resource "vault_namespace" "team" {
  path = var.team
}

locals {
  namespace = vault_namespace.team.path
}

# Quotas belong to the root namespace, so that a team cannot raise its own.
resource "vault_quota_lease_count" "team" {
  name       = var.team
  path       = "${local.namespace}/"
  max_leases = var.max_leases
}
