package bench

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"

	root "github.com/statuswire/statuswire"
	"github.com/statuswire/statuswire/internal/platform/keys"
)

// nodes are the servers of a cluster, or one alone.
type nodes []*statuswireServer

// startNodes starts so many with the shipped nats.conf and the same keys, and makes the
// two conversations that are measured.
func startNodes(ctx context.Context, opts ClusterOptions, dir string, count int) (all nodes, err error) {
	defer func() {
		if err != nil {
			all.close()
		}
	}()
	routes := make([]string, count)
	for i := range routes {
		if routes[i], err = freeAddress(); err != nil {
			return nil, err
		}
	}
	launched := make(chan error, count)
	for i := range routes {
		s := &statuswireServer{dir: filepath.Join(dir, fmt.Sprintf("n%d", i+1)), binary: opts.Statuswire, subjects: 2}
		if err := s.configure(""); err != nil {
			return all, err
		}
		if i == 0 {
			_, err = keys.Load(s.dir)
		} else {
			err = copyFiles(keys.Dir(all[0].dir), keys.Dir(s.dir))
		}
		if err == nil && count > 1 {
			s.natsConf = filepath.Join(s.dir, "nats.conf")
			err = os.WriteFile(s.natsConf, clusterConf(i, routes), 0o600)
		}
		if err != nil {
			return all, err
		}
		all = append(all, s)
	}
	for _, s := range all { // the first start needs all
		go func() { launched <- s.launch(opts.Log) }() // ends when it is ready, or has ended
	}
	for range all {
		err = errors.Join(err, <-launched)
	}
	if err != nil {
		return all, err
	}
	return all, all[0].makeClusterConversations(ctx)
}

// clusterConf is the shipped nats.conf for one node of a cluster.
func clusterConf(node int, routes []string) []byte {
	return fmt.Appendf(root.DefaultNATSConfig(), "\nserver_name: n%d\ncluster { name: bench, listen: %q, routes: [\"nats://%s\"] }\n",
		node+1, routes[node], strings.Join(routes, `", "nats://`))
}

func (n nodes) close() {
	for _, s := range n {
		if s.child != nil {
			s.close()
		}
	}
}

// copyFiles copies those of a folder into a new one, for nobody else to read.
func copyFiles(from, to string) error {
	files, err := os.ReadDir(from)
	if err != nil {
		return err
	}
	if err := os.Mkdir(to, 0o700); err != nil {
		return err
	}
	for _, f := range files {
		text, err := os.ReadFile(filepath.Join(from, f.Name()))
		if err == nil {
			err = os.WriteFile(filepath.Join(to, f.Name()), text, 0o600)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// freeAddress was free a moment ago: the nodes must know each other before they start.
func freeAddress() (string, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	defer l.Close()
	return l.Addr().String(), nil
}
