// This program writes concurrent answers over NATS, and checks their text.
package main

import (
	"context"
	"crypto/rand"
	"io"
	"log"
	"os"
	"sync"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/broadcaster"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	ctx := context.Background()
	nc := must(nats.Connect(os.Args[1], must(nats.NkeyOptionFromSeed(os.Args[2]))))
	publisher := must(broadcaster.NewPublisher(nc, broadcaster.PublisherOptions{}))
	var answers sync.WaitGroup
	for range 8 {
		answers.Go(func() {
			run := must(publisher.StartRun(ctx, "c1", rand.Text(), broadcaster.RunOptions{}))
			written := ""
			for _, token := range "aé😀\nz" {
				written += string(token)
				must(io.WriteString(run.BufferedPart("a"), string(token)))
				if stored := must(run.Get(ctx)).Parts["a"]; stored != written {
					log.Fatalf("the run has %q, want %q", stored, written)
				}
			}
			must(0, run.End(ctx, nil, nil))
		})
	}
	answers.Wait()
}
