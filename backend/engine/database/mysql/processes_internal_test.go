package mysql

import "testing"

func TestThePortOfAProcessIsToldFromAnIPv6Address(t *testing.T) {
	for shown, want := range map[string]string{
		"localhost": "localhost", "10.0.0.1:4711": "10.0.0.1", "%:4711": "%", ":4711": "",
		"::1": "::1", "::1:4711": "::1", "fd00::5": "fd00::5", "fd00::%": "fd00::%", "fd00::%:4711": "fd00::%",
		"1:2:3:4:5:6:7:8": "1:2:3:4:5:6:7:8", "1:2:3:4:5:6:7:8:4711": "1:2:3:4:5:6:7:8",
	} {
		host, noPort := withoutPort(shown)
		if host != want {
			t.Errorf("%q: host = %q, want %q", shown, host, want)
		}
		if noPort != (want == shown) {
			t.Errorf("%q: no port = %v, want %v", shown, noPort, want == shown)
		}
	}
}
