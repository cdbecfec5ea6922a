package core

import (
	"strings"
	"testing"
)

func TestAMaskedURLGetsItsSecretsBack(t *testing.T) {
	for stored, want := range map[string]string{
		"postgresql://db/a?sslpassword=c%20d&sslmode=require": "postgresql://db/a?sslpassword=*****&sslmode=require",
		"postgresql://db/a?a=b&oauth_client_secret=c":         "postgresql://db/a?a=b&oauth_client_secret=*****",
		"postgresql://db/a?password={{password}}":             "postgresql://db/a?password={{password}}",
		`host=db sslpassword = 'c \' & d' port=1`:             "host=db sslpassword = ***** port=1",
		`sslpassword=c\ d&e password='{{ password }}'`:        "sslpassword=***** password='{{ password }}'",
		"{{username}}@tcp(db)/a?allowCleartextPasswords=true": "{{username}}@tcp(db)/a?allowCleartextPasswords=true",
	} {
		shown := maskURL(stored)
		if shown != want {
			t.Errorf("%s: got %s, want %s", stored, shown, want)
		}

		c := &Connection{URL: stored}
		params, err := c.unmaskParams(map[string]any{"connection_url": shown})
		if err != nil || params["connection_url"] != stored {
			t.Errorf("%s written back: got %v, %v, want it unchanged", stored, params, err)
		}

		_, err = new(Connection).unmaskParams(map[string]any{"connection_url": shown})
		if masked := strings.Contains(shown, mask); (err != nil) != masked {
			t.Errorf("%s for a new connection: got %v, want a refusal: %v", shown, err, masked)
		}
	}
}
