package main

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"
	"unicode"
	"unicode/utf16"

	"github.com/statuswire/statuswire/admin/adminclient"
	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
)

// printChange prints a conversation that a command has created or changed.
func (a adminFlags) printChange(w io.Writer, action string, c directory.Conversation) error {
	return a.printResult(w, c, "%s %s: owner %s, members %s\n", action, c.ID, quoteIfNeeded(c.Owner), formatList(c.Members))
}

// printResult prints the result of a command: the value with --json, and otherwise the formatted text.
func (s serverFlags) printResult(w io.Writer, value any, format string, args ...any) error {
	if s.JSON {
		return printJSON(w, value)
	}
	_, err := fmt.Fprintf(w, format, args...)
	return err
}

// printJSON prints one value per line, so that import can read the output of list.
func printJSON[T any](w io.Writer, values ...T) error {
	for _, v := range values {
		line, err := strictjson.Encode(v)
		if err != nil {
			return err
		}
		if _, err := fmt.Fprintln(w, escapeNonPrintable(string(line))); err != nil {
			return err
		}
	}
	return nil
}

// escapeNonPrintable replaces non-printable characters with JSON escapes. The encoder leaves
// non-ASCII characters unescaped, but U+009B starts a terminal control sequence just as ESC [
// does, and clients choose their own connection names.
func escapeNonPrintable(line string) string {
	var b strings.Builder
	for _, r := range line {
		if unicode.IsPrint(r) {
			b.WriteRune(r)
			continue
		}
		for _, unit := range utf16.Encode([]rune{r}) {
			fmt.Fprintf(&b, `\u%04x`, unit)
		}
	}
	return b.String()
}

// printRows prints a table, or emptyText if list is empty. The header and each row are
// tab-separated, without a trailing newline.
func printRows[T any](w io.Writer, list []T, emptyText, header string, row func(T) string) error {
	if len(list) == 0 {
		_, err := fmt.Fprintln(w, emptyText)
		return err
	}
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, header)
	for _, v := range list {
		fmt.Fprintln(table, row(v))
	}
	return table.Flush()
}

func printTable(w io.Writer, list []directory.Conversation) error {
	if len(list) > 0 && isExternal(list[0]) {
		return printRows(w, list, "", "ID", func(c directory.Conversation) string { return string(c.ID) })
	}
	header := "ID\tOWNER\tMEMBERS\tCREATED"
	titled := slices.ContainsFunc(list, func(c directory.Conversation) bool { return c.Title != "" })
	if titled {
		header += "\tTITLE"
	}
	return printRows(w, list, "no conversations", header, func(c directory.Conversation) string {
		row := fmt.Sprintf("%s\t%s\t%s\t%s", c.ID, quoteIfNeeded(c.Owner), formatList(c.Members), c.Created.Format(time.RFC3339))
		if titled {
			row += "\t" + printable(c.Title)
		}
		return row
	})
}

// isExternal reports whether the conversation comes from an external directory, which does not
// provide its owner, members or creation time.
func isExternal(c directory.Conversation) bool { return c.Created.IsZero() }

func printConversation(w io.Writer, c directory.Conversation, use *session.Usage) error {
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintf(table, "id\t%s\n", c.ID)
	if c.Title != "" {
		fmt.Fprintf(table, "title\t%s\n", printable(c.Title))
	}
	if !isExternal(c) {
		fmt.Fprintf(table, "owner\t%s\n", quoteIfNeeded(c.Owner))
		fmt.Fprintf(table, "members\t%s\n", formatList(c.Members))
	}
	fmt.Fprintf(table, "categories\t%s\n", formatList(c.AllCategories()))
	if !isExternal(c) {
		fmt.Fprintf(table, "created\t%s\n", c.Created.Format(time.RFC3339))
	}
	if use != nil {
		fmt.Fprintf(table, "subscribers\t%s\n", formatSubscribers(use))
	}
	return table.Flush()
}

// formatSubscribers summarizes the subscribers, ordered by category name.
func formatSubscribers(use *session.Usage) string {
	if use.Connections == 0 {
		return "none"
	}
	var each []string
	for _, name := range slices.Sorted(maps.Keys(use.Categories)) {
		each = append(each, fmt.Sprintf("%s %d", quoteIfNeeded(name), use.Categories[name]))
	}
	return fmt.Sprintf("%d connections of %d users: %s", use.Connections, use.Users, strings.Join(each, ", "))
}

// formatList joins up to ten items of the list.
func formatList[T ~string](list []T) string {
	if len(list) == 0 {
		return "none"
	}
	const maxItems = 10
	words := make([]string, 0, maxItems)
	for _, s := range list[:min(maxItems, len(list))] {
		words = append(words, quoteIfNeeded(s))
	}
	text := strings.Join(words, ", ")
	if more := len(list) - maxItems; more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}

// quoteIfNeeded quotes s if it contains separators or characters that need escaping.
func quoteIfNeeded[T ~string](s T) string {
	if q := strconv.Quote(string(s)); q != `"`+string(s)+`"` || strings.ContainsAny(string(s), ", ") {
		return q
	}
	return string(s)
}

// printable escapes control characters, so that text prints safely on one line.
func printable(text string) string {
	q := strconv.Quote(text)
	return strings.ReplaceAll(q[1:len(q)-1], `\"`, `"`)
}

// printList fetches a list from the server, and prints it as JSON or with printText.
func printList[T any](ctx context.Context, s adminFlags, w io.Writer, fetch func(*adminclient.Client, context.Context) ([]T, error), printText func([]T) error) error {
	return s.withClient(func(client *adminclient.Client) error {
		list, err := fetch(client, ctx)
		switch {
		case err != nil:
			return err
		case s.JSON:
			return printJSON(w, list...)
		}
		return printText(list)
	})
}
