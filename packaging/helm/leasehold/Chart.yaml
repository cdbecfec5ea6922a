apiVersion: v2
name: leasehold
description: A replicated lease store that speaks Vault's lease API
type: application
version: 0.10.0
appVersion: "0.10.0"
kubeVersion: ">=1.30.0-0" # for the sleep before a stop
