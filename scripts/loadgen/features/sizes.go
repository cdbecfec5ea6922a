package features

import (
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
)

const (
	// spread is the largest factor by which a seed changes a size.
	spread = 3
	// mostFields bounds the fields of a value, since OpenBao refuses a request with more than 1,000 texts.
	mostFields = 100
)

// These are the shapes of keys and of large values. Without a seed, the first of each is used.
var (
	keyShapes   = []string{"short", "random", "long"}
	valueShapes = []string{"one text", "many fields", "nested objects", "escaped text"}
)

// sizes decides how large the data of the jobs is, and what it looks like. The same scale and seed give the same data.
type sizes struct {
	scale float64
	seed  uint64 // 0 for the usual sizes and shapes
}

func (z sizes) String() string {
	return fmt.Sprintf("the scale %g and the seed %d: %s keys, and large values of %s",
		z.scale, z.seed, z.shape(keyShapes), z.shape(valueShapes))
}

// random returns the numbers for one purpose, so that a new job changes the data of no other.
func (z sizes) random(purpose string) *rand.ChaCha8 {
	return rand.NewChaCha8(sha256.Sum256(fmt.Append(nil, z.seed, " ", purpose)))
}

// of returns the size of something, which is at least 2, and no more than the servers accept.
func (z sizes) of(what string, usual, most int) int {
	factor := z.scale
	if z.seed != 0 {
		factor *= math.Pow(spread, 2*rand.New(z.random(what)).Float64()-1)
	}
	return int(min(max(float64(usual)*factor, 2), float64(most)))
}

// shape goes through the shapes with the seed, so that the seeds 0 to 11 have every pair of a key's and a value's.
func (z sizes) shape(shapes []string) string { return shapes[z.seed%uint64(len(shapes))] }

// key returns the n-th key. No two are the same.
func (z sizes) key(n int64) string {
	switch z.shape(keyShapes) {
	case "random":
		return fmt.Sprintf("%.16x", sha256.Sum256(fmt.Append(nil, z.seed, n)))
	case "long":
		return fmt.Sprint("production.eu-central-1.payments.settlement-service.database-credentials.", n)
	}
	return fmt.Sprint("key-", n)
}

// value returns a secret that has about so many bytes as JSON.
func (z sizes) value(size int) map[string]any {
	source := z.random(fmt.Sprint("value of ", size))
	text := func(length int) string {
		raw := make([]byte, length+1)
		_, _ = source.Read(raw) // it never fails
		return base64.RawStdEncoding.EncodeToString(raw)[:cmp.Or(length, 1)]
	}

	value := map[string]any{}
	fields := min(size/50+1, mostFields)
	switch z.shape(valueShapes) {
	case "many fields":
		for i := range fields {
			value[fmt.Sprint("field_", i)] = text(size / fields)
		}
	case "nested objects":
		for i := range fields {
			options := map[string]any{"on": i%2 == 0, "ports": []int{i, 8200}}
			value[fmt.Sprint("service_", i)] = map[string]any{"key": text(size / fields), "options": options}
		}
	case "escaped text":
		value["v"] = lines(size, func() string { return "<a href=\"" + text(12) + "\">Grüße\t世界 \\ &</a>" })
	default:
		// It is like a bundle of certificates.
		value["v"] = lines(size, func() string { return text(64) })
	}
	return value
}

// lines joins lines until they have so many bytes as JSON.
func lines(size int, line func() string) string {
	var text strings.Builder
	for size > 0 {
		next := line()
		text.WriteString(next + "\n")

		// The quotes stand for the two characters of the line's end.
		size -= len(encode(next))
	}
	return text.String()
}

// number writes a number with commas, for the name of a row.
func number(n int) string {
	if n < 1000 {
		return fmt.Sprint(n)
	}
	return fmt.Sprintf("%s,%03d", number(n/1000), n%1000)
}

// byteSize writes a number of bytes, for the name of a row.
func byteSize(n int) string {
	if n < 10_000 {
		return number(n) + " bytes"
	}
	return number(n/1000) + " KB"
}
