// The rest of a team's back end in Go, around what docs/how-to/external-directory.md shows: its members
// are those of MEMBERS, "c1/alice c2/bob", and come and go by PUT and DELETE.
package main

import (
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"strings"
	"sync"
)

func main() {
	var mu sync.Mutex
	members := map[string]bool{}
	for _, m := range strings.Fields(os.Getenv("MEMBERS")) {
		members[m] = true
	}
	http.HandleFunc("POST /statuswire", func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if !isSigned(r.Header, body) {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		var q struct{ Conversation, User string }
		if err := json.Unmarshal(body, &q); err != nil {
			log.Fatal(err)
		}
		mu.Lock()
		defer mu.Unlock()
		fmt.Fprintf(w, `{"allowed":%t,"ttl":"10m"}`, q.User == "" || members[q.Conversation+"/"+q.User])
	})
	http.HandleFunc("/members/{conversation}/{user}", func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		members[r.PathValue("conversation")+"/"+r.PathValue("user")] = r.Method == http.MethodPut
		mu.Unlock()
		if err := changed(fmt.Sprintf(`{"conversation":%q}`, r.PathValue("conversation"))); err != nil {
			http.Error(w, err.Error(), http.StatusBadGateway)
		}
	})
	log.Fatal(http.ListenAndServe(os.Getenv("LISTEN"), nil))
}
