package main

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/admin/adminclient"
	"github.com/statuswire/statuswire/internal/ops/clusteradmin"
)

// nodeCommand groups the commands that manage cluster nodes.
type nodeCommand struct {
	List   nodeListCommand   `cmd:"" help:"List cluster nodes, including unreachable ones."`
	Remove nodeRemoveCommand `cmd:"" help:"Remove a permanently lost node from the cluster."`
}

type nodeListCommand struct {
	adminFlags
}

// Run lists the nodes.
func (c *nodeListCommand) Run(ctx context.Context, std streams) error {
	return printList(ctx, c.adminFlags, std.out, (*adminclient.Client).Nodes, func(list []clusteradmin.Member) error {
		return printNodes(std.out, list, time.Now())
	})
}

func printNodes(w io.Writer, list []clusteradmin.Member, now time.Time) error {
	const header = "NODE\tSTATE\tROLE\tBROWSERS\tADDRESS\tSINCE\tVERSION"
	return printRows(w, list, "no nodes", header, func(m clusteradmin.Member) string {
		state := "ready"
		role := m.Role
		browsers := fmt.Sprint(m.Browsers)
		switch {
		case !m.Heard.IsZero():
			state = "unreachable for " + age(now, m.Heard)
			role = "-"
			browsers = "-"
		case m.NotReady != "":
			state = "not ready: " + printable(m.NotReady)
		}
		return fmt.Sprintf("%s\t%s\t%s\t%s\t%s\t%s\t%s", quoteIfNeeded(m.Name), state, role, browsers, orDash(m.Address), m.Since.Format(time.RFC3339), orDash(m.Version))
	})
}

type nodeRemoveCommand struct {
	adminFlags
	Name string `arg:"" help:"Node name: the server_name in its nats.conf."`
}

// Run removes the node.
func (c *nodeRemoveCommand) Run(ctx context.Context, std streams) error {
	return c.withClient(func(client *adminclient.Client) error {
		if err := client.RemoveNode(ctx, c.Name); err != nil {
			return err
		}
		return c.printResult(std.out, admin.NodeRequest{Name: c.Name}, "removed %s: if it was a data node, the next one to join takes over its replicas, and the name cannot be reused for 5 minutes\n", quoteIfNeeded(c.Name))
	})
}
