package clustercmd

import (
	"encoding/base64"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/internal/lazy"
	"github.com/leasehold/leasehold/server/config"
)

// secretFolder is the name of the folder with the files of a Kubernetes secret, in the directory of "cluster create".
const secretFolder = "secret"

// kubernetesNamespace matches a valid name of a Kubernetes namespace.
var kubernetesNamespace = lazy.Regexp(`^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$`)

// checkPodArgs checks the command line of "cluster create -pod-namespace".
func checkPodArgs(cmd *cobra.Command, args []string, namespace string) error {
	if !kubernetesNamespace().MatchString(namespace) {
		return kit.Usagef("%q cannot be a namespace: write it as in \"-pod-namespace=leasehold\".", namespace)
	}
	if f := cmd.Flags(); len(args) > 0 || f.Changed("config-dir") || f.Changed("data-dir") || f.Changed("snapshot-dir") {
		return kit.Usagef("With -pod-namespace, the chart names the nodes and their directories: leave them out.")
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

// withClusterDomain returns host and, if it is the name of a Kubernetes service or pod, also its full form in the default domain.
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

// printForPods prints what was created to standard error, and the manifests to standard output. The manifests contain keys, so a terminal
// gets a command that creates the secret instead.
func (c *newCluster) printForPods(cmd *cobra.Command) error {
	notes, dir := cmd.ErrOrStderr(), filepath.Join(c.out, secretFolder)
	fmt.Fprintf(notes, "%-30s becomes the secret leasehold-keys in the namespace %s\n", dir, c.namespace)
	fmt.Fprintf(notes, "%-30s goes to every client\n\n", filepath.Join(c.out, "ca.pem"))
	fmt.Fprintf(notes, "Keep %s in a safe place outside the cluster: backups cannot be restored without the seal key in it.\n", c.out)
	fmt.Fprint(notes, "Pods that begin with key sources do not use that key: keep their offline key too.\n", c.describeExpiry())
	if c.Name != config.Default().ClusterName {
		fmt.Fprintf(notes, "Set the chart's value settings.cluster_name to %q.\n", c.Name)
	}

	if out := cmd.OutOrStdout(); kit.IsTerminal(out) {
		_, err := fmt.Fprintf(out, "\nCreate the namespace, and run:\n  kubectl -n %s create secret generic leasehold-keys --from-file=%s\n",
			c.namespace, dir)
		return err
	}
	return printSecret(cmd.OutOrStdout(), c.namespace, dir)
}

// secretManifests is the format of the manifests. Its arguments are the namespace and the lines of the secret's data.
const secretManifests = `apiVersion: v1
kind: Namespace
metadata:
  name: %[1]q
---
apiVersion: v1
kind: Secret
metadata:
  name: leasehold-keys
  namespace: %[1]q
data:
%[2]s`

// printSecret prints a namespace, and a secret with the files in dir.
func printSecret(out io.Writer, namespace, dir string) error {
	files, err := os.ReadDir(dir)
	if err != nil {
		return err
	}

	var data strings.Builder
	for _, file := range files {
		text, err := os.ReadFile(filepath.Join(dir, file.Name()))
		if err != nil {
			return err
		}
		fmt.Fprintf(&data, "  %s: %s\n", file.Name(), base64.StdEncoding.EncodeToString(text))
	}

	_, err = fmt.Fprintf(out, secretManifests, namespace, &data)
	return err
}
