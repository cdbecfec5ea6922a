// Package terraform tests examples/terraform against three real nodes, PostgreSQL and Redis.
//
// The test with the tag integration replays recorded requests of Terraform's Vault provider. The one with the tag manual runs the real
// programs, and can record them again: CONTRIBUTING.md has the command.
package terraform
