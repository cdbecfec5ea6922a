//go:build integration

package terraform

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
)

// TestTheProviderReadsWhatItHasWritten replays the recording. The provider plans a change for each difference between the two.
func TestTheProviderReadsWhatItHasWritten(t *testing.T) {
	cluster := startCluster(t)
	text, err := os.ReadFile(providerRecording)
	if err != nil {
		t.Fatal(err)
	}
	fill := strings.NewReplacer(startTeamServers(t).placeholders()...)

	written := map[string]map[string]any{}
	compared, turn := 0, 0
	for line := range strings.Lines(string(text)) {
		var q providerRequest
		if err := json.Unmarshal([]byte(fill.Replace(line)), &q); err != nil {
			t.Fatal(err)
		}
		body := ""
		if q.Body != nil {
			body = string(mustJSON(q.Body))
		}

		// The nodes take turns, and the namespace moves from the header into the path.
		turn++
		got := send(t, cluster, turn%len(cluster.Nodes), q.Method, path.Join(q.Namespace, strings.TrimPrefix(q.Path, "/v1/")), body)

		// A warning turns 204 into 200, and a server's advice may differ with its version. The provider repeats the read of a namespace
		// that it has deleted until that is gone, however long it takes.
		polls := q.Step == "destroy" && q.Method == "GET" && strings.HasPrefix(q.Path, "/v1/sys/namespaces/")
		if got.status != q.Status && max(got.status, q.Status) > 299 && !polls {
			t.Fatalf("%s: %s: got %d %s, want %d", q.Step, got.asked, got.status, got.body, q.Status)
		}

		object := q.Namespace + q.Path
		switch {
		case q.Method == "DELETE":
			delete(written, object)
		case q.Method != "GET":
			written[object] = mergeFields(written[object], q.Body)
		case written[object] != nil && got.status == 200:
			compared++
			for _, difference := range differingFields(written[object], got) {
				t.Errorf("%s: %s: %s", q.Step, got.asked, difference)
			}
		}
	}

	if compared < 40 {
		t.Errorf("only %d reads were compared", compared)
	}
}

func mergeFields(earlier, later map[string]any) map[string]any {
	merged := map[string]any{}
	maps.Copy(merged, earlier)
	maps.Copy(merged, later)
	return merged
}

// notReturned are the fields of the provider's writes that no read has.
var notReturned = []string{"password", "oidc_client_secret"}

// differingFields describes the fields of a write that a read does not return as they were sent, and the defaults that the provider
// would take for a change.
func differingFields(sent map[string]any, got *reply) (found []string) {
	var response struct{ Data map[string]any }
	if err := json.Unmarshal([]byte(got.body), &response); err != nil {
		return []string{err.Error()}
	}
	read := response.Data
	if details, ok := read["connection_details"].(map[string]any); ok {
		read = mergeFields(details, read)

		// It compares this although it does not send it.
		sent = mergeFields(map[string]any{"max_idle_connections": 0.0}, sent)
	}

	// The config of a mount has more fields than the provider knows.
	if config, ok := sent["config"].(map[string]any); ok {
		shown, _ := read["config"].(map[string]any)
		sent, read = mergeFields(config, sent), mergeFields(shown, read)
		delete(sent, "config")
	}

	for _, name := range slices.Sorted(maps.Keys(sent)) {
		if !slices.Contains(notReturned, name) && !sameForProvider(sent[name], read[name]) {
			found = append(found, fmt.Sprintf("%s was sent as %.80v, and is read as %.80v", name, sent[name], read[name]))
		}
	}
	return found
}

// sameForProvider compares values as the provider does: all empty ones are equal, and it converts times and lists itself.
func sameForProvider(sent, read any) bool {
	text, isText := sent.(string)
	switch read := read.(type) {
	case float64:
		if d, err := time.ParseDuration(text); isText && err == nil {
			return d.Seconds() == read
		}
	case []any:
		if isText {
			return strings.ReplaceAll(strings.Trim(fmt.Sprint(read), "[]"), " ", ",") == text
		}
	}
	return reflect.DeepEqual(sent, read) || (isEmptyValue(sent) && isEmptyValue(read))
}

func isEmptyValue(value any) bool {
	return slices.Contains([]string{"null", `""`, "0", "false", "[]", "{}"}, string(mustJSON(value)))
}
