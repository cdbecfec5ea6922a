package releases

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/engine/aws/awstest"
)

// These are the files of a recording.
const (
	nodesFile   = "nodes.tar.gz"    // the settings, keys and data directories of the nodes
	backupFile  = "backup.snap"     // a snapshot, as the release's API gave it
	answersFile = "answers.json.gz" // a recording
)

// nodeIDs are the nodes of every recording. Each has the settings ID.hcl and the data directory ID.
var nodeIDs = []string{"n1", "n2", "n3"}

// recording is what a test must know about the data of a release.
type recording struct {
	Level     int
	Commit    string
	Ended     time.Time // a time after everything that the files hold
	RootToken string
	Killed    string // the node that got SIGKILL while it led; the others were stopped in order

	Services services
	Accounts []account

	Reads []exchange // calls that change nothing, as they were answered before the nodes stopped
	Uses  []exchange // calls that change something, as they were answered after the release had restarted on the same files
}

// services has the addresses of the servers that both the recorder and the tests run.
type services struct {
	Web, Audit, AWS string
	AWSKey          awstest.Key // the key that the aws mounts have, after its rotation
}

// account is Leasehold's own account at a target. Its password is sealed, and no call returns it.
type account struct {
	Kind     string // "postgresql", "redis" or "rabbitmq"
	Address  string
	Password string
	Creds    string // a path whose read makes the leader log in
}

// call is a request to the API.
type call struct {
	Method string
	Path   string            // below /v1/
	Token  string            `json:",omitempty"`
	Header map[string]string `json:",omitempty"`
	Body   any               `json:",omitempty"`
}

func (c call) String() string {
	if c.Body == nil {
		return c.Method + " " + c.Path
	}
	return fmt.Sprintf("%s %s %.200s", c.Method, c.Path, fmt.Sprint(c.Body))
}

// object is a JSON object.
type object = map[string]any

// answer is the response to a call.
type answer struct {
	Status int
	Body   object `json:",omitempty"` // nil unless it is JSON

	raw    []byte
	header http.Header
}

func (a answer) String() string { return fmt.Sprintf("%d %.1000s", a.Status, a.raw) }

// field returns the value at a path of names in the body, or nil.
func (a answer) field(path ...string) any {
	var value any = a.Body
	for _, name := range path {
		parent, _ := value.(object)
		value = parent[name]
	}
	return value
}

// exchange is a call with the release's answer.
type exchange struct {
	Call   call
	Answer answer
}

// send makes a call at the node with the given URL. A body of bytes is sent as it is, any other as JSON.
func (c call) send(client *http.Client, node string) (answer, error) {
	body, isRaw := c.Body.([]byte)
	if !isRaw && c.Body != nil {
		body, _ = json.Marshal(c.Body) // never fails for maps of plain values
	}

	req, err := http.NewRequest(c.Method, node+"/v1/"+c.Path, bytes.NewReader(body))
	if err != nil {
		return answer{}, err
	}
	if c.Token != "" {
		req.Header.Set("X-Vault-Token", c.Token)
	}
	for name, value := range c.Header {
		req.Header.Set(name, value)
	}

	resp, err := client.Do(req)
	if err != nil {
		return answer{}, err
	}
	defer resp.Body.Close()

	a := answer{Status: resp.StatusCode, header: resp.Header}
	if a.raw, err = io.ReadAll(resp.Body); err != nil {
		return answer{}, err
	}

	// Numbers keep their text, because a fencing token does not fit into a float. A backup is no JSON, and leaves Body nil.
	decoder := json.NewDecoder(bytes.NewReader(a.raw))
	decoder.UseNumber()
	_ = decoder.Decode(&a.Body)
	return a, nil
}

// check ends the test if there is an error.
func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
