package mysql

import "testing"

func TestThePortOfAProcessIsToldFromAnIPv6Address(t *testing.T) {
	for shown, want := range map[string]string{
		"localhost": "localhost", "10.0.0.1:4711": "10.0.0.1", "%:4711": "%", ":4711": "",
		"::1": "::1", "::1:4711": "::1", "fd00::5": "fd00::5", "fd00::%": "fd00::%", "fd00::%:4711": "fd00::%",
		"1:2:3:4:5:6:7:8": "1:2:3:4:5:6:7:8", "1:2:3:4:5:6:7:8:4711": "1:2:3:4:5:6:7:8",
	} {
		if host, noPort := withoutPort(shown); host != want || noPort != (want == shown) {
			t.Errorf("%q: got %q and no port: %v, want %q", shown, host, noPort, want)
		}
	}
}
