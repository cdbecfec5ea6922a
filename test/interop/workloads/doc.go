// Package workloads tests packaging/kubernetes and packaging/ci. kubectl renders the manifests, and Kubernetes' own types decode
// them strictly. Their pods form a cluster and are replaced one by one without a failed write. Pods and CI jobs get database
// logins that end with them. The pods run as plain containers, because the tests have no Kubernetes cluster.
package workloads
