package cluster

import (
	"encoding/json"
	"fmt"
	"math"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/cluster/peer"
	"github.com/leasehold/leasehold/fsm"
)

// fillLargest gives v the largest value that is expected: numbers with all their digits, texts as long as a host name, all
// leaderships that a state keeps, and a hundred of everything else, which is members or keys.
func fillLargest(v reflect.Value) {
	const members, text = 100, 253
	switch v.Kind() {
	case reflect.String:
		v.SetString(strings.Repeat("x", text))
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Int, reflect.Int64:
		v.SetInt(math.MinInt64)
	case reflect.Uint8, reflect.Uint32, reflect.Uint64:
		v.SetUint(math.MaxUint64)
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fillLargest(v.Elem())
	case reflect.Struct:
		if at, ok := v.Addr().Interface().(*time.Time); ok {
			*at = time.Unix(math.MaxInt32, 999_999_999)
			return
		}

		for i := range v.NumField() {
			fillLargest(v.Field(i))
		}
	case reflect.Slice:
		count := members
		if v.Type().Elem() == reflect.TypeFor[fsm.Leadership]() {
			count = fsm.KeptLeaderships
		}

		v.Set(reflect.MakeSlice(v.Type(), count, count))
		for i := range count {
			fillLargest(v.Index(i))
		}
	case reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		value := reflect.New(v.Type().Elem()).Elem()
		fillLargest(value)
		for i := range members {
			v.SetMapIndex(reflect.ValueOf(fmt.Sprintf("%0*d", text, i)), value)
		}
	default:
		panic("no largest value for " + v.Type().String())
	}
}

// TestTheLargestMessagesFitIntoAFrame covers the calls whose size varies, with fields that are added later. It is in the package
// because the messages are not exported. The other calls carry a few numbers, a list of founders, or at most gossip.MaxKeys keys.
func TestTheLargestMessagesFitIntoAFrame(t *testing.T) {
	var withSetup, withLeaderships memberReport // memberStatus.serve never sends both
	for _, message := range []any{&withSetup, &withLeaderships, &memberRequest{}, &joinRequest{}, &joinResponse{}, &peer.Addr{}} {
		fillLargest(reflect.ValueOf(message).Elem())
		withSetup.Leaderships, withLeaderships.Setup = nil, memberReport{}.Setup
		text, err := json.Marshal(message)
		if err != nil || len(text) > peer.MaxBody*2/3 {
			t.Errorf("%T: got %d bytes, %v; want at most two thirds of %d", message, len(text), err, peer.MaxBody)
		}
	}
}
