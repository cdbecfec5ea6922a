package redis_test

import "testing"

func TestAHostWithAPortIsExplained(t *testing.T) {
	t.Parallel()
	for _, host := range []string{"localhost:6379", "localhost://127.0.0.1"} {
		_, err := emptyMount(t).try("config/main", connection(params{"host": host}))
		wantText(t, err, "the port in port")
	}
}
