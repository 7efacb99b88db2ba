package main

import (
	"context"
	"io"

	"github.com/statuswire/statuswire/admin/adminclient"
	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/status"
)

// categoryCommand groups the commands for custom categories.
type categoryCommand struct {
	Add    addCategoryCommand    `cmd:"" help:"Add custom categories to a conversation."`
	Retire retireCategoryCommand `cmd:"" help:"Retire custom categories. They accept no new statuses."`
}

// categoryFlag is the flag shared by add and retire.
type categoryFlag struct {
	Category []category `required:"" sep:"none" placeholder:"NAME" help:"Category name. May be repeated."`
}

type addCategoryCommand struct {
	adminFlags
	idArg
	categoryFlag
}

// Run adds the categories.
func (c *addCategoryCommand) Run(ctx context.Context, std streams) error {
	return c.withClient(func(client *adminclient.Client) error {
		if err := c.changeCategories(ctx, std.out, c.idArg, c.categoryFlag, client.AddCategories); err != nil {
			return err
		}
		warnOfCategories(ctx, std, client, status.ConversationID(c.ID))
		return nil
	})
}

type retireCategoryCommand struct {
	adminFlags
	idArg
	categoryFlag
}

// Run retires the categories.
func (c *retireCategoryCommand) Run(ctx context.Context, std streams) error {
	return c.withClient(func(client *adminclient.Client) error {
		return c.changeCategories(ctx, std.out, c.idArg, c.categoryFlag, client.RetireCategories)
	})
}

// changeCategories applies the change atomically and prints the result.
func (a adminFlags) changeCategories(ctx context.Context, out io.Writer, id idArg, f categoryFlag,
	change func(context.Context, status.ConversationID, ...status.Category) (directory.Conversation, error)) error {
	updated, err := change(ctx, status.ConversationID(id.ID), categories(f.Category)...)
	if err != nil {
		return err
	}
	return a.printResult(out, updated, "changed %s: categories %s\n", updated.ID, formatList(updated.AllCategories()))
}

// warnOfCategories prints the server's warnings about a conversation whose categories have just changed.
func warnOfCategories(ctx context.Context, std streams, client *adminclient.Client, id status.ConversationID) {
	found, _ := client.Subscribers(ctx, id) // the change has succeeded even if this fails
	std.warnAll(found.Warnings)
}
