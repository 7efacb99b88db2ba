//go:build compat

package compat

// apiException lists incompatible changes that are accepted for one reason.
type apiException struct {
	reason  string
	changes []string
}

// apiExceptions are the accepted changes since each release. There are two valid reasons:
// no outside program could use what changed, or two releases conflict and the later one
// wins, which docs/how-to/upgrade-from-older-releases.md then says. An exception that matches no change
// fails the test.
var apiExceptions = map[string][]apiException{
	"db59649": {
		{"unusable: implementing a Sink needs types of its internal package", []string{
			"internal/protocol/ingest.Sink.StoreIf: added",
		}},
	},
	"3b1b47a": {
		adminDirectoryMethods,
	},
	"eef58af": {
		adminDirectoryMethods,
		{"conflict: 3b1b47a pages sessions by node", []string{
			"admin.SessionsRequest.After: changed",
			"admin.SessionsRequest: old is comparable, new is not",
		}},
		{"conflict: in 3b1b47a a session id names its node", []string{
			"internal/session.Info.ID: changed",
			"internal/session.Verdict.ID: changed",
		}},
		{"conflict: in 3b1b47a the internal subjects name a node", []string{
			"status.AllSubmitSubjects: value changed",
			"status.AskedBy: changed",
			"status.EdgeFlowSubject: changed",
			"status.EdgeFlowSubjects: changed",
		}},
		{"conflict: 3b1b47a has an exported field of slice or function type in the struct", []string{
			"admin.KickResponse: old is comparable, new is not",
			"admin.Options: old is comparable, new is not",
			"bench.Options: old is comparable, new is not",
			"broadcaster.Options: old is comparable, new is not",
		}},
		{"unusable: implementing these interfaces needs types of internal/session", []string{
			"admin.Explainer: removed",
			"admin.Options.Explainer: removed",
			"admin.Options.Sessions: removed",
			"admin.Sessions: removed",
		}},
		{"unusable: implementing a Directory needs internal/directory.Conversation, and each constructor requires one", []string{
			"admin.Directory: no longer implements",
			"authcallout.Deps.ServerID: changed",
			"authcallout.Deps: old is comparable, new is not",
			"authcallout.Directory.Admits: added",
			"authcallout.Directory.Conversation: removed",
			"authcallout.Directory: no longer implements",
			"broadcaster.Directory.Categories: added",
			"broadcaster.Directory.Conversation: removed",
			"broadcaster.Directory.Remembers: added",
			"broadcaster.Directory: no longer implements",
			"broadcaster.New: changed",
			"edge.Deps: old is comparable, new is not",
			"edge.Directory.Admits: added",
			"edge.Directory.Categories: added",
			"edge.Directory.Conversation: removed",
			"edge.Directory: no longer implements",
			"edge.New: changed",
		}},
		{"unusable: a working Gateway needs a session registry and a fan-out, which only internal packages create, and App does not expose its own", []string{
			"(*gateway.Gateway).Hit: removed",
			"gateway.Deps.Directory: changed",
			"gateway.Deps.Engine: removed",
			"gateway.Deps.Presence: changed",
			"gateway.Deps.Sessions: removed",
			"gateway.Deps: old is comparable, new is not",
			"gateway.Directory: removed",
			"gateway.Engine: removed",
			"gateway.Evidence.Grant: changed",
			"gateway.Presence: removed",
			"gateway.Stats.Credentials: removed",
			"gateway.Stats.Links: removed",
			"gateway.Stats.LinksKept: removed",
		}},
	},
}

var adminDirectoryMethods = apiException{"unusable: implementing admin.Directory needs internal/directory.Conversation", []string{
	"admin.Directory.AddCategory: changed",
	"admin.Directory.AddMember: changed",
	"admin.Directory.RemoveMember: changed",
	"admin.Directory.RetireCategory: changed",
}}

// npmExceptions are the apiExceptions of the npm client.
var npmExceptions = map[string][]apiException{
	"eef58af": {
		{"conflict: programs of 3b1b47a supply these wider types", []string{
			"Client.__@asyncDispose(): is",
			"ConnectOptions.servers: is",
			"ConnectOptions.token(): is",
		}},
	},
}
