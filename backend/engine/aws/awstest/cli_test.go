//go:build integration

package awstest_test

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/engine/aws/awstest"
)

// command returns the path of the aws command, preferably that of the distribution.
func command(t *testing.T) string {
	t.Helper()
	const own = "/usr/bin/aws"
	if _, err := os.Stat(own); err == nil {
		return own
	}
	path, err := exec.LookPath("aws")
	if err != nil {
		t.Fatal("the aws command is missing, without which nobody checks the stand-in for AWS: run scripts/deps.sh")
	}
	return path
}

// forker does what the aws command does for each line that it reads, in a process of its own. To load the command and the
// descriptions of the services takes most of its time, and is done only once.
const forker = `
import json, os, sys
import awscli.clidriver
driver = awscli.clidriver.create_clidriver()
for service in "iam", "sts":
    driver.session.create_client(service, region_name="us-east-1", aws_access_key_id="none", aws_secret_access_key="none")
for line in sys.stdin:
    call = json.loads(line)
    reading, writing = os.pipe()
    pid = os.fork()
    if pid == 0:
        os.dup2(writing, 1)
        os.dup2(writing, 2)
        os.close(reading)
        os.close(writing)
        os.environ.update(call["key"])
        sys.exit(driver.main(call["args"]))
    os.close(writing)
    with open(reading) as output:
        text = output.read()
    status = os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
    print(json.dumps({"status": status, "output": text}), flush=True)
`

// cli runs the aws command against a server.
type cli struct {
	*testing.T
	server *awstest.Server
	path   string
	home   string
	calls  *json.Encoder // to the forker; nil if the command is not written in Python
	ends   *json.Decoder
}

// load starts a forker, if the command is a script of the Python that its first line names.
func (c *cli) load() {
	c.Helper()
	script, err := os.ReadFile(c.path)
	if err != nil {
		c.Fatal(err)
	}

	first, _, _ := strings.Cut(string(script[:min(len(script), 200)]), "\n")
	python, isScript := strings.CutPrefix(first, "#!")
	if !isScript || !strings.Contains(python, "/python") {
		return
	}

	cmd := exec.Command(strings.TrimSpace(python), "-c", forker)
	cmd.Env, cmd.Stderr = c.env(), os.Stderr
	in, err := cmd.StdinPipe()
	if err != nil {
		c.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		c.Fatal(err)
	}

	if err := cmd.Start(); err != nil {
		c.Fatal(err)
	}
	c.Cleanup(func() {
		in.Close()
		if err := cmd.Wait(); err != nil {
			c.Errorf("the process that runs the aws commands: %v", err)
		}
	})

	c.calls, c.ends = json.NewEncoder(in), json.NewDecoder(out)
}

// env returns the environment of the command, without a key.
func (c *cli) env() []string {
	return []string{"PATH=" + os.Getenv("PATH"), "HOME=" + c.home, "AWS_CONFIG_FILE=" + c.home + "/none",
		"AWS_SHARED_CREDENTIALS_FILE=" + c.home + "/none", "AWS_EC2_METADATA_DISABLED=true", "AWS_MAX_ATTEMPTS=1", "AWS_PAGER="}
}

// run runs a command with a key and returns its output.
func (c *cli) run(key awstest.Key, token string, args ...string) (string, error) {
	c.Helper()
	args = append([]string{"--endpoint-url", c.server.URL, "--region", "us-east-1", "--output", "json"}, args...)
	with := map[string]string{"AWS_ACCESS_KEY_ID": key.ID, "AWS_SECRET_ACCESS_KEY": key.Secret}
	if token != "" {
		with["AWS_SESSION_TOKEN"] = token
	}

	if c.calls == nil {
		cmd := exec.Command(c.path, args...)
		cmd.Env = c.env()
		for name, value := range with {
			cmd.Env = append(cmd.Env, name+"="+value)
		}
		out, err := cmd.CombinedOutput()
		return string(out), err
	}

	if err := c.calls.Encode(map[string]any{"args": args, "key": with}); err != nil {
		c.Fatal(err)
	}
	var end struct {
		Status int
		Output string
	}
	if err := c.ends.Decode(&end); err != nil {
		c.Fatalf("aws %s: the process that runs it: %v", strings.Join(args, " "), err)
	}
	if end.Status != 0 {
		return end.Output, fmt.Errorf("exit status %d", end.Status)
	}
	return end.Output, nil
}

// get runs a command as the operator and returns the value at a path of its response.
func (c *cli) get(path string, args ...string) any {
	c.Helper()
	out, err := c.run(c.server.Key, "", args...)
	if err != nil {
		c.Fatalf("aws %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	if path == "" {
		return nil
	}

	var value any
	if err := json.Unmarshal([]byte(out), &value); err != nil {
		c.Fatalf("aws %s: %v\n%s", strings.Join(args, " "), err, out)
	}

	for _, key := range strings.Split(path, ".") {
		switch v := value.(type) {
		case map[string]any:
			value = v[key]
		case []any:
			if len(v) == 0 {
				return nil
			}
			value = v[0].(map[string]any)[key]
		default:
			c.Fatalf("aws %s: no %s in\n%s", strings.Join(args, " "), path, out)
		}
	}
	return value
}

func (c *cli) want(want any, path string, args ...string) {
	c.Helper()
	if got := c.get(path, args...); got != want {
		c.Errorf("aws %s: %s is %v, want %v", strings.Join(args, " "), path, got, want)
	}
}

// refuse runs a command that the server has to refuse with a code.
func (c *cli) refuse(code string, key awstest.Key, token string, args ...string) {
	c.Helper()
	out, err := c.run(key, token, args...)
	if err == nil || !strings.Contains(out, "("+code+")") {
		c.Errorf("aws %s: %v, want %s\n%s", strings.Join(args, " "), err, code, out)
	}
}

func open(t *testing.T) *cli {
	t.Parallel() // the command is slow
	s := awstest.New()
	t.Cleanup(s.Close)
	c := &cli{T: t, server: s, path: command(t), home: t.TempDir()}
	c.load()
	return c
}

const readOnly = "arn:aws:iam::aws:policy/ReadOnlyAccess"

// The life of a user, as the aws command sees it: it has its own code for signatures, and reads responses by AWS's own description
// of the API.
func TestUsersByTheCommand(t *testing.T) {
	c := open(t)
	c.want("arn:aws:iam::123456789012:user/leased/ann", "User.Arn",
		"iam", "create-user", "--user-name", "ann", "--path", "/leased/", "--tags", "Key=a,Value=b", "--permissions-boundary", readOnly)
	c.refuse("EntityAlreadyExists", c.server.Key, "", "iam", "create-user", "--user-name", "ANN")
	c.want(readOnly, "User.PermissionsBoundary.PermissionsBoundaryArn", "iam", "get-user", "--user-name", "ann")
	id, _ := c.get("AccessKey.AccessKeyId", "iam", "create-access-key", "--user-name", "ann").(string)
	c.want(id, "AccessKeyMetadata.AccessKeyId", "iam", "list-access-keys", "--user-name", "ann")
	c.get("", "iam", "attach-user-policy", "--user-name", "ann", "--policy-arn", readOnly)
	c.refuse("DeleteConflict", c.server.Key, "", "iam", "delete-user", "--user-name", "ann")
	c.get("", "iam", "detach-user-policy", "--user-name", "ann", "--policy-arn", readOnly)
	c.get("", "iam", "delete-access-key", "--user-name", "ann", "--access-key-id", id)
	c.get("", "iam", "delete-user", "--user-name", "ann")
}

func TestPoliciesAndGroupsByTheCommand(t *testing.T) {
	c := open(t)
	c.server.PageSize(2)
	c.server.AddGroup("g", map[string]string{"p": `{"Statement": [{"Effect": "Allow", "Action": "s3:*", "Resource": "*"}]}`}, readOnly)
	for _, name := range []string{"a", "b"} {
		c.server.AddUser(name)
	}

	out, err := c.run(c.server.Key, "", "iam", "list-users")
	if n := strings.Count(out, `"UserName"`); err != nil || n != 3 {
		t.Errorf("list-users: %d users, want 3 in two pages: %v\n%s", n, err, out)
	}

	c.get("", "iam", "add-user-to-group", "--user-name", "a", "--group-name", "g")
	c.want("g", "Groups.GroupName", "iam", "list-groups-for-user", "--user-name", "a")
	c.want("Allow", "PolicyDocument.Statement.Effect", "iam", "get-group-policy", "--group-name", "g", "--policy-name", "p")
	c.want(readOnly, "AttachedPolicies.PolicyArn", "iam", "list-attached-group-policies", "--group-name", "g")
	c.get("", "iam", "put-user-policy", "--user-name", "a", "--policy-name", "p",
		"--policy-document", `{"Statement": {"Effect": "Deny", "Action": "*", "Resource": "*"}}`)
}

func TestSTSByTheCommand(t *testing.T) {
	c := open(t)
	const role = "arn:aws:iam::123456789012:role/deploy"
	c.server.AddRole(awstest.Role{ARN: role, ExternalID: "xx"})

	whoami := []string{"sts", "get-caller-identity"}
	c.want("arn:aws:iam::123456789012:user/leasehold", "Arn", whoami...)

	c.want("arn:aws:sts::123456789012:assumed-role/deploy/me", "AssumedRoleUser.Arn",
		"sts", "assume-role", "--role-arn", role, "--role-session-name", "me", "--external-id", "xx", "--policy-arns", "arn="+readOnly)
	c.refuse("AccessDenied", c.server.Key, "", "sts", "assume-role", "--role-arn", role, "--role-session-name", "me")

	s := c.server.Sessions()
	switch {
	case len(s) != 1:
		t.Fatalf("sessions: %+v, want one", s)
	case len(s[0].PolicyARNs) != 1:
		t.Fatalf("the session's policies = %v, want one", s[0].PolicyARNs)
	case time.Until(s[0].Ends) > time.Hour || time.Until(s[0].Ends) < 50*time.Minute:
		t.Fatalf("the session ends at %v, want in an hour", s[0].Ends)
	}

	if out, err := c.run(s[0].Key, s[0].Token, whoami...); err != nil || !strings.Contains(out, s[0].ARN) {
		t.Errorf("with the session's credentials: got %v, want the ARN %s\n%s", err, s[0].ARN, out)
	}
	c.refuse("AccessDenied", s[0].Key, s[0].Token, "iam", "list-users")

	c.refuse("InvalidClientTokenId", awstest.Key{ID: "AKIANOBODY0000000000", Secret: "x"}, "", whoami...)
	c.refuse("SignatureDoesNotMatch", awstest.Key{ID: c.server.Key.ID, Secret: "not the secret"}, "", whoami...)
	c.refuse("ValidationError", c.server.Key, "", "sts", "get-federation-token", "--name", "fed", "--duration-seconds", "200000")
}
