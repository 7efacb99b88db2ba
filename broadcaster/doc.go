// Package broadcaster is the Statuswire library for services written in Go. It publishes statuses
// and reports long-running work, which users follow live, cancel and answer in their browsers.
//
//	publisher, err := broadcaster.Connect("", "") // STATUSWIRE_URL and STATUSWIRE_TOKEN
//	if err != nil {
//		return err
//	}
//	run, err := publisher.StartRun(ctx, "c1", "export-7", broadcaster.RunOptions{Title: "Export"})
//	if err != nil {
//		return err
//	}
//	result, err := export(run.Context(), run) // the context ends when a user cancels
//	return errors.Join(err, run.End(ctx, result, err))
//
// # Connecting
//
// [Connect] returns a [Publisher] that uses HTTP and a key's token. [NewPublisher] uses a NATS
// connection instead, which is faster for many statuses. Create one Publisher and share it.
// A server in your own process has one already: see package app, or statuswiretest for tests.
//
// # Statuses and runs
//
// A status is one message to the users of a conversation: see [Publisher.Publish] and
// [Publisher.PublishBatch].
//
// A [Run] is a piece of work with a state. It sends its own heartbeats, and has
//   - text: [Run.Part], and [Run.BufferedPart] for a model's tokens;
//   - progress and a log: [Run.Progress] and [Run.LogHandler];
//   - questions: [Run.Ask], whose answer has the methods Text and Decode;
//   - steps: [Run.StartStep];
//   - a point after which users cannot cancel it: [Run.PointOfNoReturn].
//
// For a job in a queue, call [Publisher.QueueRun] when you enqueue it, and set RunOptions.Attempt
// in its worker.
//
// # In a web application
//
// [Publisher.PutConversation] creates a conversation and decides who sees it. [SignToken] lets a
// user's browser log in. [VerifyWebhook] reads the server's events, such as an answer to a run
// that has no worker.
//
// # Errors
//
// Calls retry temporary failures for PublisherOptions.Timeout, without storing anything twice. The
// server's rejections wrap a [status.Error]; compare them with errors.Is and the variables of
// package [status].
package broadcaster
