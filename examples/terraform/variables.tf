variable "team" {
  description = "The name of the team's namespace."
  type        = string
  default     = "shop"
}

variable "max_leases" {
  description = "How many leases and tokens the team may have at a time."
  type        = number
  default     = 2000
}

variable "max_bytes" {
  description = "How many bytes the team may store, in all its namespaces together."
  type        = number
  default     = 33554432 # 32 MiB
}

variable "database" {
  description = "The database as the nodes reach it, such as db.example.com:5432/app?sslmode=verify-full."
  type        = string
}

variable "database_for_clients" {
  description = "The same, as people and applications reach it. By default, it does not differ."
  type        = string
  default     = null
}

variable "database_ca" {
  description = "The certificates that the nodes trust for the database, in PEM. By default, those of their system."
  type        = string
  default     = null
}

variable "database_account" {
  description = "The database's account with which Leasehold creates users. Each team needs its own."
  type        = string
  default     = "leasehold"
}

variable "database_password" {
  description = "The password of that account."
  type        = string
  sensitive   = true
}
