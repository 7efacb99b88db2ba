package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/ops/adminhttp"
	"github.com/statuswire/statuswire/internal/ops/adminrpc"
	"github.com/statuswire/statuswire/internal/ops/diagnosis"
	"github.com/statuswire/statuswire/status"
)

// whyReport is the output of `why --json`.
type whyReport struct {
	session.Explanation
	Diagnosis *diagnosis.Diagnosis `json:"diagnosis,omitempty"`
}

// diagnosisQuestion reports false unless the question is about receiving one conversation's statuses.
func diagnosisQuestion(asked session.Question) (diagnosis.Question, bool) {
	q := diagnosis.Question{User: asked.User, Claim: asked.Claim, ClaimIssued: asked.ClaimIssued}
	q.Conversation, _ = status.ConversationOf(asked.Subject)
	_, q.Category, _ = status.ParseSubject(asked.Subject) // empty for a wildcard
	return q, asked.Action != "publish" && asked.Queue == "" && q.Conversation != "" && q.Subject() == asked.Subject
}

// diagnose returns what the console shows. A local server need not have an admin listener.
func (c *caller) diagnose(ctx context.Context, q diagnosis.Question) (d *diagnosis.Diagnosis, err error) {
	if c.remote == nil {
		request := func(operation string, request map[string]any, reply any) error {
			return adminrpc.Caller{Conn: c.nc, Name: c.key}.Call(ctx, operation, request, reply)
		}
		return diagnosis.Run(ctx, diagnosis.Sources{Request: request, Audit: adminhttp.SearchAudit(c.nc), Last: adminhttp.LastStored(c.nc)}, q)
	}
	query := url.Values{"user": {string(q.User)}, "conversation": {string(q.Conversation)}, "category": {string(q.Category)}}
	if q.Claim != nil {
		query.Set("claim", "["+q.Claim.String()+"]")
	}
	if !q.ClaimIssued.IsZero() {
		query.Set("claim_issued", q.ClaimIssued.Format(time.RFC3339Nano))
	}
	body, err := c.remote.Do(ctx, http.MethodGet, "/diagnosis?"+query.Encode(), "", nil, 0)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	err = json.NewDecoder(body).Decode(&d)
	return d, err
}

// printReport prints the causes first, then the steps, and last the diagnosis.
func printReport(w io.Writer, report whyReport) error {
	table := tabwriter.NewWriter(w, len("membership  "), 0, 2, ' ', 0)
	d := report.Diagnosis
	if d == nil {
		return printSteps(w, report.Steps)
	}
	causes := slices.Concat(d.Causes[:min(len(d.Causes), 1)], d.Delivery.Causes) // the end has the rest
	if len(causes) > 0 {
		printCauses(table, causes)
		fmt.Fprintln(table)
	}
	err := errors.Join(table.Flush(), printSteps(w, slices.Concat(d.Delivery.Steps, report.Steps)))
	fmt.Fprintf(table, "\ndiagnosis\t%s\n", printable(d.Summary))
	printCauses(table, d.Causes)
	if d.Partial {
		fmt.Fprintln(table, "note\tOnly the newest audit records were searched.")
	}
	return errors.Join(err, table.Flush())
}

func printCauses(table *tabwriter.Writer, causes []diagnosis.Cause) {
	for _, cause := range causes {
		label := "cause"
		if cause.Unattributed {
			label = "unattributed"
		}
		fmt.Fprintf(table, "%s\t%s\n", label, printable(cause.Problem))
		if !cause.LastSeen.IsZero() {
			fmt.Fprintf(table, "\t  last seen: %s\n", cause.LastSeen.Format(time.RFC3339))
		}
		fmt.Fprintf(table, "\t  fix: %s\n", printable(cause.Fix))
	}
}
