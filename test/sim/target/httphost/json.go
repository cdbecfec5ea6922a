package httphost

import (
	"encoding/json"
	"net/http"
)

// WriteJSON writes a response. A nil body is left out.
func WriteJSON(w http.ResponseWriter, status int, body any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	if body == nil {
		return
	}
	if err := json.NewEncoder(w).Encode(body); err != nil {
		panic(err) // a Service writes to memory, so the body is at fault
	}
}
