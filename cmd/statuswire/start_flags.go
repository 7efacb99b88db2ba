package main

import (
	"bytes"
	"encoding/json"
	"fmt"

	"github.com/statuswire/statuswire/internal/platform/redact"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/status"
)

// startFlags are the settings of a run that exec and queue share. Each command completes the help.
type startFlags struct {
	ID            runID    `placeholder:"ID" help:"Id of the run. ${id_help}Default: random."`
	Title         string   `placeholder:"TEXT" help:"Title of the run.${title_help}"`
	Parent        runID    `placeholder:"ID" help:"Make the run a step of this one.${parent_help}"`
	Controller    []userID `sep:"none" placeholder:"USER" help:"User who may cancel and answer. May be repeated. Default: every member."`
	NotCancelable bool     `help:"Reject users' cancel requests."`
	Metadata      string   `placeholder:"JSON" help:"JSON object of up to 1 KiB to store with the run."`
	IfExists      bool     `help:"Fail instead of creating the run.${condition_help}"`
	Exclusive     runID    `placeholder:"LABEL" help:"Fail while another run with this label is open in the conversation.${condition_help}"`
	IfNewest      *runID   `placeholder:"ID" help:"Fail unless this run is the newest with the label of --exclusive. An empty id means that there must be none."`
}

// request returns the start. It hides credentials in the ids; runexec.HideSecrets does so in the text.
func (f startFlags) request(credentials *redact.Secrets) (status.RunRequest, error) {
	request := status.RunRequest{
		Op: runop.Start, Run: credentials.ID(string(f.ID)), Title: f.Title, Parent: credentials.ID(string(f.Parent)), Controllers: users(f.Controller),
		Metadata: json.RawMessage(f.Metadata), IfExists: f.IfExists, Exclusive: credentials.ID(string(f.Exclusive)),
	}
	if f.NotCancelable {
		request.Cancelable = new(false)
	}
	if f.IfNewest != nil {
		request.IfNewest = new(credentials.ID(string(*f.IfNewest)))
	}
	return request, f.check()
}

// check finds what the server would reject, because exec would still start its command.
func (f startFlags) check() error {
	var metadata bytes.Buffer
	switch {
	case f.Metadata != "" && (json.Compact(&metadata, []byte(f.Metadata)) != nil || metadata.Bytes()[0] != '{'):
		return &usageError{`--metadata is not a JSON object: write one such as '{"file":"may.csv"}'`}
	case metadata.Len() > runop.MaxStartMetadataBytes:
		return &usageError{fmt.Sprintf("--metadata has %d bytes, at most %d are allowed", metadata.Len(), runop.MaxStartMetadataBytes)}
	case f.IfExists && f.ID == "":
		return &usageError{"--if-exists needs --id"}
	case f.IfNewest != nil && f.Exclusive == "":
		return &usageError{"--if-newest needs --exclusive: it compares runs with that label"}
	}
	return nil
}
