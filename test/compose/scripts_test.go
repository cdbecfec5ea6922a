//go:build system

package compose

import (
	"strings"
	"testing"
)

// TestMakeImageReadsThePortAsComposeDoes compares the address that "make image" prints with the port that compose publishes.
func TestMakeImageReadsThePortAsComposeDoes(t *testing.T) {
	t.Parallel()
	c := newClone(t)
	c.addBinary()

	for _, test := range []struct{ file, environment, want string }{
		{"# N1_PORT=9001\nOLD_N1_PORT=9002\nN1_PORTS=9003\n", "", "8210"},
		{"\uFEFFN1_PORT=9001\r\nN2_PORT=9002\r\n", "", "9001"},
		{"N1_PORT=9001\n  export N1_PORT = \"9002\" # the last line counts", "", "9002"},
		{"N1_PORT='9001'\n", "", "9001"},
		{"N1_PORT=9001 # a comment\n", "", "9001"},
		{"N1_PORT=\n", "", "8210"},
		{"N1_PORT=9001\n", "N1_PORT=9002", "9002"},
		{"N1_PORT=9001\n", "N1_PORT=", "8210"},
	} {
		c.write(".env", test.file)
		prefix := "set -a; " + test.environment + "\n"
		if got := c.asOwner(prefix + imageScript); !strings.Contains(got, "VAULT_ADDR=https://127.0.0.1:"+test.want+"\n") {
			t.Errorf(".env %q, environment %q: got\n%s\nwant the port %s", test.file, test.environment, got, test.want)
		}
		if got := serviceBlock(t, c.run("bash", "-c", prefix+"docker-compose config"), "n1"); !strings.Contains(got, test.want) {
			t.Errorf(".env %q, environment %q: compose has\n%s\nwant the port %s", test.file, test.environment, got, test.want)
		}
	}

	c.write(".env", "N1_PORT=eighty\n")
	if _, err := c.as(ownerID, imageScript); err == nil || !strings.Contains(err.Error(), "N1_PORT is 'eighty'") {
		t.Errorf("got %v, want the port refused", err)
	}
}

// TestMakeImageAfterDockerHasCreatedDirectories: Docker creates a directory, as root, for each mounted file that is missing.
func TestMakeImageAfterDockerHasCreatedDirectories(t *testing.T) {
	t.Parallel()
	c := newClone(t)
	c.addBinary()
	const directories = "mkdir -p .compose/{seal.key,gossip.key,root-token,n1,n2,n3}"

	c.run("bash", "-c", directories)
	if _, err := c.as(ownerID, imageScript); err == nil || !strings.Contains(err.Error(), `"docker-compose up" repairs it`) {
		t.Errorf("as the owner, in root's directories: got %v, want a failure that names the remedy", err)
	}
	c.run("bash", "-euc", imageScript+"; rm -r dist")
	c.wantSecretsOnlyForOwner()

	c.asOwner("rm -rf .compose; " + directories + "; " + imageScript)
	c.wantSecretsOnlyForOwner()
}
