package mysql

import "testing"

func TestWhichServersRetainPasswords(t *testing.T) {
	for version, want := range map[string]bool{
		"8.0.14": true, "8.0.13-log": false, "8.4.3-commercial": true, "5.7.44": false, "10.11.6-MariaDB-0+deb12u1": false, "": false,
	} {
		if got := retainsPasswords(version); got != want {
			t.Errorf("%q: got %v, want %v", version, got, want)
		}
	}
}
