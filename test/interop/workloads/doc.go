// Package workloads tests packaging/helm, packaging/kubernetes and packaging/ci. Helm's library renders the chart, and Kubernetes' own
// types decode the result strictly. Its pods go through the manual's procedures without a failed call. Pods and CI jobs get database
// logins that end with them. The pods run as plain containers, because the tests have no Kubernetes cluster.
package workloads
