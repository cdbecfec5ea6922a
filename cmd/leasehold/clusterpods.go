package main

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
)

// secretFolder has the files of a Kubernetes secret, in the directory of "cluster create".
const secretFolder = "secret"

var kubernetesNamespace = regexp.MustCompile(`^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$`)

// checkPodArgs checks the command line of "cluster create -kubernetes".
func checkPodArgs(cmd *cobra.Command, args []string, namespace string) error {
	if !kubernetesNamespace.MatchString(namespace) {
		return kit.Usagef("%q cannot be a namespace: write it as in \"-kubernetes=leasehold\".", namespace)
	}
	if f := cmd.Flags(); len(args) > 0 || f.Changed("config-dir") || f.Changed("data-dir") || f.Changed("snapshot-dir") {
		return kit.Usagef("With -kubernetes, the chart names the nodes and their directories: leave them out.")
	}
	return nil
}

// podArgs returns NODE=HOST for the pods of the chart in packaging/helm.
func podArgs(namespace string) (args []string) {
	for i := range 3 {
		args = append(args, fmt.Sprintf("leasehold-%d=leasehold-%[1]d.leasehold-nodes.%s.svc", i, namespace))
	}
	return args
}

// withClusterDomain returns host and, if it is a name in Kubernetes, its full form.
func withClusterDomain(host string) []string {
	if strings.HasSuffix(host, ".svc") {
		return []string{host, host + ".cluster.local"}
	}
	return []string{host}
}

// addToSecret adds a pod's own files to those of the cluster, under the names that the chart expects.
func addToSecret(files map[string][]byte, pod string, own map[string][]byte) {
	for name, source := range map[string]string{
		"ca.pem":         "tls/ca.pem",
		"seal.key":       "seal.key",
		"gossip.key":     "gossip/gossip.key",
		pod + ".pem":     "tls/node.pem",
		pod + "-key.pem": "tls/node-key.pem",
	} {
		files[secretFolder+"/"+name] = own[source]
	}
}
